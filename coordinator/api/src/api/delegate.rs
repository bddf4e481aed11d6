//! Macros that expose a chosen subset of the engine's methods on a type with a private `engine()`.

/// Forwards each listed method to the engine's method of the same name. One invocation lists either
/// synchronous or asynchronous methods.
macro_rules! delegate {
    ($($(#[$doc:meta])* $vis:vis fn $name:ident($($arg:ident: $type:ty),*) $(-> $output:ty)?;)*) => {$(
        $(#[$doc])*
        $vis fn $name(&self, $($arg: $type),*) $(-> $output)? {
            self.engine().$name($($arg),*)
        }
    )*};
    ($($(#[$doc:meta])* $vis:vis async fn $name:ident($($arg:ident: $type:ty),*) $(-> $output:ty)?;)*) => {$(
        $(#[$doc])*
        $vis async fn $name(&self, $($arg: $type),*) $(-> $output)? {
            self.engine().$name($($arg),*).await
        }
    )*};
}

/// Forwards each listed command to the engine with the caller as its actor. Commands are visible only
/// within the API layer, so a server cannot skip the validation in the resource modules.
macro_rules! commands {
    ($($name:ident($($arg:ident: $type:ty),*) -> $output:ty;)*) => {$(
        pub(in crate::api) async fn $name(&self, $($arg: $type),*) -> crate::api::Result<$output> {
            Ok(self.engine().$name(self.actor(), $($arg),*).await?)
        }
    )*};
}

//! Message size limits. Both peers enforce them, so that neither can exhaust the other's memory.

/// The largest agent protocol message in either direction. Snapshot parts and batches of failures
/// with evidence stay far below it.
pub const AGENT_MESSAGE_MAX: usize = 4 * 1024 * 1024;

/// Largest request of the public API: a specification is below 24 KiB.
pub const REQUEST_MAX: usize = 1024 * 1024;

/// The largest request with a whole configuration: about 50,000 typical monitors.
pub const CONFIGURATION_MAX: usize = 16 * 1024 * 1024;

/// The largest API response. It fits a page of [`PAGE_BYTES`], or one incident with all its
/// evidence.
pub const RESPONSE_MAX: usize = 16 * 1024 * 1024;

/// A page ends at this size even if more items were requested, so that clients with gRPC's default
/// limit of 4 MiB can read every page.
pub const PAGE_BYTES: usize = 2 * 1024 * 1024;

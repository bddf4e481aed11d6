//! The entry point of the `vigilmon` binary.

/// Unlike glibc's allocator, it returns the memory of large requests to the operating system.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    vigilmon::main()
}

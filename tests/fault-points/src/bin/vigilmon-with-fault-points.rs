//! A `vigilmon` that crashes at the fault point in `VIGILMON_FAULT`.

fn main() -> std::process::ExitCode {
    vigilmon_fault_points::install();
    vigilmon::main()
}

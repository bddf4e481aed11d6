//! The servers as a container runs them: on all interfaces and without a terminal.

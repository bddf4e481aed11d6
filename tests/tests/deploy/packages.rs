//! The Debian packages and the tarball, under systemd.

//! The container images and the Compose file.

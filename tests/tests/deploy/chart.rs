//! The Helm chart, against a real Kubernetes API server.

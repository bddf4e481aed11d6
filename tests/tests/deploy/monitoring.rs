//! The alert rules and the Grafana dashboard, against a real Prometheus server.

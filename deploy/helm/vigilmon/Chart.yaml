apiVersion: v2
name: vigilmon
description: Uptime monitoring from several regions, with quorum-based alerts
type: application
version: 0.12.0
appVersion: "0.12.0"
kubeVersion: ">=1.25.0-0"
keywords: [monitoring, uptime, alerting, status-page]

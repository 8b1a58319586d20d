apiVersion: v2
name: shoal
description: Replicated storage with an S3 gateway and a dashboard
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.25.0-0"

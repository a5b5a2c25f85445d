apiVersion: v2
name: pemba
description: Relationship-based authorization, replicated by raft
type: application
version: 0.13.0
appVersion: "0.13.0"
kubeVersion: ">=1.27.0-0"
home: https://github.com/pemba-authz/pemba
sources:
  - https://github.com/pemba-authz/pemba

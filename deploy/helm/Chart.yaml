apiVersion: v2
name: changeagent
description: A small, durable, ordered log of changes, replicated over several servers
type: application
version: 1.5.0
kubeVersion: ">=1.28.0-0"

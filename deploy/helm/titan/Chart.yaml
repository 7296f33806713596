apiVersion: v2
name: titan
description: A replicated key-value store
type: application
version: 0.9.1
appVersion: "0.9.1"
kubeVersion: ">=1.27.0-0"
home: https://github.com/titan-kv/titan
keywords: [database, key-value, raft]

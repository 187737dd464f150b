apiVersion: v2
name: conuredb
description: A replicated key-value store with an HTTP API and etcd's API
version: 0.11.0
appVersion: 0.11.0

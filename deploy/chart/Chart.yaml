apiVersion: v2
name: witan
description: One replicated tree for the clients of etcd, ZooKeeper and Consul
version: 0.7.0
appVersion: "0.7.0"

apiVersion: v2
name: gatewayAPI
description: The CRDs of the Gateway API, which hack/package-chart.sh adds, and their admission policies
version: 0.0.0
appVersion: v1.7.1

#!/bin/sh
# A Helm post-renderer that makes the servers' readiness probe wait for their vote. The chart has no value for the probe.
#   helm install ... --post-renderer packaging/helm/wait-for-vote.sh
set -eu
manifests=$(sed '\|^# Source: .*/server-statefulset.yaml$|,/^---$/ s|/v1/status/leader|/v1/status/ready --fail|')
case $manifests in
  */v1/status/ready*) printf '%s\n' "$manifests" ;;
  *)
    echo "wait-for-vote.sh: found no readiness probe in server-statefulset.yaml" >&2
    exit 1
    ;;
esac

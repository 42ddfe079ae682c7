#!/bin/sh
# Implements `wget` for health checks. GNU's version does not fit, because its `--spider` sends HEAD, which the API
# rejects. BusyBox tries only a name's first address. For localhost that is ::1, on which the agent does not listen.
for argument; do
  shift
  case $argument in
    localhost[:/]* | http://localhost[:/]* | https://localhost[:/]*)
      argument=${argument%%localhost*}127.0.0.1${argument#*localhost}
      ;;
  esac
  set -- "$@" "$argument"
done
exec busybox wget "$@"

#!/bin/sh
# Implements the commands `consul` and `registrator`, which are links to this script. The entry point applies the image's
# defaults, so they also hold in a shell command or when a Compose file replaces the entry point.
exec portolan-entrypoint "${0##*/}" "$@"

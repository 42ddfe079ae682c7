#!/bin/sh
# The command. `portolan health` is asked every few seconds by whoever watches over a container, and a start of Node for
# each answer would weigh on a busy host just when the agent is needed. So the shell asks by itself whether the agent
# answers; whatever is not a plain yes goes to the program, which names the reason.
program=/usr/local/lib/portolan/portolan.cjs
# Installed under this name it works as well, but each start waits for Node's loader of ES modules.
[ -e "$program" ] || program=/usr/local/lib/portolan/portolan.mjs

# The status of an agent's answer and the last line of its body. Half a minute is what the image gives the whole probe.
ask() {
  request="GET $1 HTTP/1.0\r\n\r\n"
  if command -v bash >/dev/null; then
    bash -c 'exec 3<>/dev/tcp/127.0.0.1/8500 && printf "$1" >&3 && eval "$2" <&3' - "$request" "$read_answer"
  elif command -v nc >/dev/null; then
    printf "$request" | nc -w 20 127.0.0.1 8500 | eval "$read_answer"
  fi 2>/dev/null
}
read_answer='read -r _ status _; while read -r line || [ -n "$line" ]; do last=$line; done; echo "$status $last"'

if [ -z "${PORTOLAN_HTTP_ADDR:-}${PORTOLAN_HTTP_SSL:-}${CONSUL_HTTP_ADDR:-}${CONSUL_HTTP_SSL:-}" ]; then
  case $* in
    health) case $(ask /) in [1-4][0-9][0-9]' '*) yes='The agent answers' ;; esac ;;
    'health -leader')
      answer=$(ask /v1/status/leader)
      leader=${answer#*\"}
      case $answer in '200 "'?*'"') yes="Leader: ${leader%\"}" ;; esac
      ;;
  esac
  [ -z "${yes:-}" ] || { echo "$yes"; exit 0; }
fi
exec node "$program" "$@"

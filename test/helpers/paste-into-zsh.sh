#!/bin/sh
# Runs commands as if they were pasted into the default shell of macOS, and stops at the first error:
# `paste-into-zsh.sh COMMANDS [STARTUP_FILE]`. Unlike `zsh -c`, an interactive zsh expands `!` and has no comments.
#
# The braces make zsh read all lines before it runs the first, as it does after a paste. It reaches the last line only
# if it has rejected the commands. Without the trap, it would ignore the signal of a timeout.
PS1='' PS2='' exec zsh --no-rcs --interactive --no-zle --no-monitor --no-prompt-sp --no-prompt-cr 9<&0 <<END
setopt err_exit pipe_fail; trap 'exit 143' TERM
source '${2:-/dev/null}'
{
$1
} <&9 9<&-; exit
exit 1
END

# zsh -f complete.zsh FUNCTIONS LINE: prints the completions of LINE, using the completion functions in FUNCTIONS.
# zsh completes only in its line editor, so this types LINE and a tab into an interactive shell on a pseudo-terminal.
zmodload zsh/zpty
export FUNCTIONS=$1 TERM=dumb
cat >$FUNCTIONS/../complete.rc <<'END'
fpath=($FUNCTIONS $fpath)
autoload -U compinit && compinit -u -d $FUNCTIONS/../compdump
compadd() {
    if (( ! ${@[(I)-[ADO]*]} )); then
        local -a found
        builtin compadd -O found "$@"
        print -rl -- $found >>$FUNCTIONS/../matches
    fi
    builtin compadd "$@"
}
complete_and_exit() {
    zle complete-word
    exit
}
zle -N complete_and_exit
bindkey '^I' complete_and_exit
PS1=$'PROMPT\x3e'
END
: >$FUNCTIONS/../matches
zpty editor zsh -f -i
zpty -w editor '. $FUNCTIONS/../complete.rc'
zpty -r editor output '*PROMPT>*'
zpty -w -n editor "$2"$'\t'
zpty -r editor >/dev/null
cat $FUNCTIONS/../matches

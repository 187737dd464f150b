# Completion of conure-repl and conure-launch for bash. Where there is no candidate, bash completes names of files.

# conure-repl prints what each candidate adds to the word, because bash also ends words at ":" and "=".
_conure_repl()
{
    local rest
    while IFS= read -r rest; do
        [ -z "$rest" ] || printf -v rest %q "$rest"
        COMPREPLY+=("$2$rest")
    done < <("$1" --complete "${COMP_LINE:0:$COMP_POINT}" 2>/dev/null)
}

# --help is the first word, so that the command after it is only described.
_conure_launch()
{
    local program=$1 word=$2 previous=$3 list="" help
    case $word:$previous in
    *:--config | *:--*-file | *:--data-dir | *:--*cert | *:--*key | *:--*ca) ;;
    -*)
        help=$("$program" --help "${COMP_WORDS[@]:1:$COMP_CWORD-1}" 2>/dev/null)
        list=$(grep -oE '^  --[a-z0-9-]+' <<< "$help")
        # Without a command, the flags are the settings of the node.
        [[ $help != *"[COMMAND]"* ]] || list+=" $("$program" help settings | sed -n 's/^  \([a-z_]\{1,\}\) .*/--\1/p' | tr _ -)" ;;
    *:start | *:stop | *:restart) list="storaged raftd httpd etcdd" ;;
    *:"${program##*/}" | *:"$program")
        list=$("$program" --help 2>/dev/null | sed -n 's/^  \([a-z][a-z-]*\).*/\1/p') ;;
    esac
    COMPREPLY=($(compgen -W "$list" -- "$word"))
}

_conure()
{
    COMPREPLY=()
    case $1 in
    *launch) _conure_launch "$@" ;;
    *) _conure_repl "$@" ;;
    esac
}
complete -o default -F _conure conure-repl conure-launch

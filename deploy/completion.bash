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
    local program=$1 word=$2 previous=$3 list=""
    case $word:$previous in
    *:--config | *:--*-file | *:--data-dir | *:--*cert | *:--*key | *:--*ca) ;;
    -*) list=$("$program" --help "${COMP_WORDS[@]:1:$COMP_CWORD-1}" 2>/dev/null | grep -oE '^  (-[a-z], )?--[a-z0-9-]+' | grep -oE -e '--.*') ;;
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

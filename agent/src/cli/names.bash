
# Adds the names of open requests and of recovery points. The daemon is found as for a command without options.
# shellcheck shell=bash
_understudy_with_names() {
    _understudy "$@"
    local word=${COMP_WORDS[COMP_CWORD]} names=
    case ${COMP_WORDS[1]} in
        approve | deny) names=$("${COMP_WORDS[0]}" status --json 2>/dev/null | grep -oE '[A-Za-z0-9._-]+-req[0-9]+') ;;
        inspect | restore | use-point | pin | unpin) names=$("${COMP_WORDS[0]}" points 2>/dev/null | grep -oE 'understudy-point-[0-9]+') ;;
    esac
    ((COMP_CWORD < 2)) || mapfile -t -O "${#COMPREPLY[@]}" COMPREPLY < <(compgen -W "$(sort -u <<<"$names")" -- "$word")
}
complete -F _understudy_with_names -o bashdefault -o default understudy

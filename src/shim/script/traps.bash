# shellcheck shell=bash
# Runs before a job's `shell` script, and reports the first failure that the script does not handle. It only observes:
# no option that it sets affects which commands run. mod.rs describes the two arguments and the reports.
#
# The ERR trap sees a command that fails outside a condition. The DEBUG trap runs before every command, and sees the
# exit codes of the previous pipeline. The EXIT and RETURN traps do nothing but cause one more DEBUG trap.
#
# The state is in an array, which `set -a` cannot export. Local variables have a prefix, because the script may have made
# any other name read-only. The traps must succeed, for the sake of `set -e`.
declare -A _cronlatch=(
    [fd]=$1 [success]=" 0 $2 "
    [pid]=$$ [parent]=''              # The current shell or subshell, and the command that started it
    [line]=1 [codes]=''               # The line of the previous command, and the codes of the pipeline before it
    [command]="eval \"\$CRONLATCH_TRAPS\""
    [depth]=0 [tested_at]=0           # Its depth of function calls, and the greatest at which it was a false test
    [failed]='' [done]=''             # A failure that the next command may yet handle; whether to report no more
    [background]='' [latest]=''       # The processes that `wait` would wait for, and the latest value of `$!`
    [collected]=''                    # The code that `wait` gives for a process that the script has waited for
    [options]='' [own_trap]=''        # The script's own `set -` commands, and whether it has set an ERR trap
)
shift 2
unset CRONLATCH_TRAPS

# _cronlatch_report 'LINE CODE [misled]'
_cronlatch_report() {
    [[ ${_cronlatch[done]} ]] || builtin echo "$1" >&"${_cronlatch[fd]}" || :
    _cronlatch[done]=1
}

# 141 is SIGPIPE: a later stage, such as `head`, has read all that it wants.
_cronlatch_is_harmless() {
    [[ "${_cronlatch[success]}141 " == *" $1 "* ]]
}

_cronlatch_is_test() {
    [[ $1 == '['* || $1 == '(('* || $1 == 'test '* || $1 == 'case '* ]]
}

# Whether the next command tests, saves or returns the variable $1. Printing it handles nothing.
_cronlatch_examines() {
    [[ $BASH_COMMAND == *"$1"* ]] || return 1
    _cronlatch_is_test "$BASH_COMMAND" ||
        [[ $BASH_COMMAND == 'return '* || $BASH_COMMAND == 'local '* || ${BASH_COMMAND%%=*} != *' '* ]]
}

# _cronlatch_has_gone_on CODE: whether the script has continued after a failure. During another trap, BASH_COMMAND is
# still the command that failed, or at the end of a substitution the command around it.
_cronlatch_has_gone_on() {
    [[ $1 == 0 || ($BASH_COMMAND != "${_cronlatch[command]}" && $BASH_COMMAND != "${_cronlatch[parent]}") ]]
}

_cronlatch_watch_exit() {
    trap '{ :; } 2>&-' EXIT
}

_cronlatch_watch_errors() {
    set -o errtrace
    trap '{ _cronlatch_on_error "$?" "$LINENO" "$_"; } 2>&-' ERR
}

# Whether this subshell was started with `&`, which makes it ignore SIGQUIT.
_cronlatch_is_in_background() {
    local _cronlatch_status
    builtin read -r -d '' _cronlatch_status <"/proc/$BASHPID/status" || :
    [[ $_cronlatch_status == *SigIgn:????????????????[4-7c-f]* ]]
}

_cronlatch_enter_subshell() {
    _cronlatch[pid]=$BASHPID _cronlatch[parent]=${_cronlatch[command]} _cronlatch[background]='' _cronlatch[latest]=${!:-}
    # Only a subshell without these traps is replaced by its last program, which `kill $!` is meant to reach.
    if [[ $BASH_EXECUTION_STRING == *kill* && ! ${_cronlatch[own_trap]} ]] && _cronlatch_is_in_background; then
        _cronlatch[done]=1
        trap - ERR
        return 0
    fi
    _cronlatch_watch_exit
    # A test examines the result of the substitutions in it.
    if _cronlatch_is_test "${_cronlatch[command]}" && [[ ${_cronlatch[command]} == *[\(\`]*"${BASH_COMMAND%% *}"* ]]; then
        _cronlatch[done]=1
    fi
}

# _cronlatch_read_from LINE: sets _cronlatch_text to the script from that line on, or from the line that it continues.
# Bash prints a command with its own spacing, so blanks and line continuations are removed.
_cronlatch_read_from() {
    local _cronlatch_line _cronlatch_rest=$BASH_EXECUTION_STRING
    _cronlatch_text=$_cronlatch_rest
    for ((_cronlatch_line = 1; _cronlatch_line < $1; _cronlatch_line++)); do
        [[ ${_cronlatch_rest%%$'\n'*} == *\\ ]] || _cronlatch_text=${_cronlatch_rest#*$'\n'}
        _cronlatch_rest=${_cronlatch_rest#*$'\n'}
    done
    _cronlatch_text=${_cronlatch_text:0:4096}
    _cronlatch_text=${_cronlatch_text//\\$'\n'/}
    _cronlatch_text=${_cronlatch_text//[[:blank:]]/}
    _cronlatch_text=${_cronlatch_text//|$'\n'/|}
    _cronlatch_text=${_cronlatch_text//\&\&$'\n'/'&&'}
}

# Whether the first line of the text $1 has `|| true`. If it pipes into a loop or a group, the line that ends that counts.
_cronlatch_has_or_true() {
    case ${1%%$'\n'*} in
    *'|while'* | *'|until'*) set -- "${1#*done}" ;;
    *'|{' | *'|(') set -- "${1#*$'\n'[\}\)]}" ;;
    esac
    [[ ${1%%$'\n'*} == *'||true'* || ${1%%$'\n'*} == *'||:'* ]]
}

# _cronlatch_check_pipeline CODES CODE...: reports a failed stage that the success of the last one hides. No trap can see
# a `|| true` that is not executed, so this reads the script.
_cronlatch_check_pipeline() {
    local _cronlatch_code _cronlatch_hidden='' _cronlatch_text _cronlatch_bare _cronlatch_last _cronlatch_frame
    for _cronlatch_code in "${@:2}"; do
        _cronlatch_is_harmless "$_cronlatch_code" || _cronlatch_hidden=${_cronlatch_hidden:-$_cronlatch_code}
    done
    if [[ ! $_cronlatch_hidden ]] || ! _cronlatch_is_harmless "$_cronlatch_code" || _cronlatch_examines PIPESTATUS; then
        return 0
    fi
    # Patterns are much faster on bytes.
    [[ ${LC_ALL+${LC_ALL@a}} == *r* ]] || local LC_ALL=C
    for ((_cronlatch_frame = 2; _cronlatch_frame < ${#FUNCNAME[@]}; _cronlatch_frame++)); do
        _cronlatch_read_from "${BASH_LINENO[_cronlatch_frame]}"
        ! _cronlatch_has_or_true "${_cronlatch_text#*"${FUNCNAME[_cronlatch_frame]}(){"*\}}" || return 0
    done
    _cronlatch_read_from "${_cronlatch[line]}"
    _cronlatch_bare=\|${_cronlatch_text//[[:space:]\\;\}\)]/}
    _cronlatch_last=\|${_cronlatch[command]//[[:space:]\\;\}\)]/}
    # The codes remain until another command has ended. The same codes are news only if that ended a pipeline too.
    if [[ $1 == "${_cronlatch[codes]}" ]]; then
        [[ $_cronlatch_bare == *[!\|]"$_cronlatch_last"* && $_cronlatch_bare != *"$_cronlatch_last|"[!\|]* ]] || return 0
    fi
    case ${_cronlatch_bare#*"$_cronlatch_last"} in
    '||true'* | '||:'*) return 0 ;;
    '||'* | '&&'*) _cronlatch_hidden+=' misled' ;;
    # The last stage is a compound command, or bash prints it in another way.
    '|'*) ! _cronlatch_has_or_true "$_cronlatch_text" || return 0 ;;
    esac
    if [[ $- == *e* ]] || _cronlatch_examines '$?'; then
        _cronlatch_hidden+=' misled'
    fi
    _cronlatch_report "${_cronlatch[line]} $_cronlatch_hidden"
}

# _cronlatch_check_chain CODE: bash treats the left side of `&&` as a condition. It is work, as in `dump >file && gzip
# file`, if it writes a file or changes the directory, and if nothing on its line tests the whole chain.
_cronlatch_check_chain() {
    local _cronlatch_text _cronlatch_last=${_cronlatch[command]//[[:blank:]]/}
    case ${_cronlatch[command]} in
    *'> /dev/null'* | *'grep '* | 'diff '* | 'cmp '* | '['* | '(('*) return 0 ;;
    'cd '* | *' > '* | *' >> '* | *' &> '*) ;;
    *) return 0 ;;
    esac
    _cronlatch_read_from "${_cronlatch[line]}"
    case ${_cronlatch_text%%$'\n'*} in
    *'||'* | if* | elif* | while* | until* | '!'* | *';if'*) ;;
    *"$_cronlatch_last&&"*) _cronlatch_examines '$?' || _cronlatch_report "${_cronlatch[line]} $1" ;;
    esac
}

# _cronlatch_has_ended_with_test LINE: whether the function, subshell or piped loop that has just failed ended with
# `TEST && ACTION`.
_cronlatch_has_ended_with_test() {
    local _cronlatch_text
    ((_cronlatch[tested_at] < ${#FUNCNAME[@]})) || return 0
    if [[ $BASH_COMMAND == '( '* ]]; then
        _cronlatch_text=${BASH_COMMAND//[[:blank:]]/}
        _cronlatch_text=${_cronlatch_text#\(}
    else
        _cronlatch_read_from "$1"
        [[ ${_cronlatch[codes]} && ${_cronlatch_text%%$'\n'*} == *'|while'* ]] || return 1
        _cronlatch_text=${_cronlatch_text%%[\;$'\n']done*}
    fi
    _cronlatch_text=${_cronlatch_text##*[\;$'\n']}
    [[ ${_cronlatch_text#do} == '['*']&&'* ]]
}

# _cronlatch_check_background LINE: `wait` without arguments discards the exit codes, so this collects them first. It
# does not if a trapped signal could interrupt it, because the script's own `wait` would then miss that signal.
_cronlatch_check_background() {
    local _cronlatch_pid _cronlatch_code _cronlatch_running _cronlatch_rest=${_cronlatch[background]}
    [[ $(trap -p HUP INT QUIT TERM USR1 USR2 ALRM CHLD) != *\'* ]] || return 0
    _cronlatch_running=$(jobs -p)
    while [[ $_cronlatch_rest ]]; do
        _cronlatch_pid=${_cronlatch_rest%% *} _cronlatch_rest=${_cronlatch_rest#* }
        # A process substitution is no job, and may outlive the script.
        if [[ $_cronlatch_running == *"$_cronlatch_pid"* ]] || ! builtin kill -0 "$_cronlatch_pid"; then
            builtin wait "$_cronlatch_pid" && _cronlatch_code=0 || _cronlatch_code=$?
            # 143 is SIGTERM, with which a script ends its own helpers.
            [[ $_cronlatch_code == 143 || $_cronlatch_code == "${_cronlatch[collected]}" ]] ||
                _cronlatch_is_harmless "$_cronlatch_code" || _cronlatch_report "$1 $_cronlatch_code"
        fi
    done
}

# The options that pass these traps on to functions and subshells must not do so for the script's own.
_cronlatch_give_way() {
    if [[ $BASH_COMMAND == *' ERR' || $BASH_COMMAND == *' ERR '* ]]; then
        _cronlatch[own_trap]=1
        [[ ${_cronlatch[options]} == *E* || ${_cronlatch[options]} == *errtrace* ]] || set +o errtrace
    fi
    if [[ $BASH_COMMAND == *' RETURN' || $BASH_COMMAND == *' DEBUG' ]]; then
        [[ ${_cronlatch[options]} == *T* || ${_cronlatch[options]} == *functrace* ]] || set +o functrace
    fi
}

# _cronlatch_on_error CODE LINE: the failure is reported only once the script has gone on without examining it. If it
# ends the shell or a subshell instead, their exit code shows it.
_cronlatch_on_error() {
    # Arithmetic such as `((count++))` fails if it yields 0, and `wait` if the script has ended that process.
    case "$1 $BASH_COMMAND" in '1 (('* | '1 let '* | '143 wait '*) return 0 ;; esac
    [[ $1 != 1 ]] || ! _cronlatch_has_ended_with_test "$2" || return 0
    # A file that the script sources counts as one command.
    if [[ ${BASH_SOURCE[1]-${BASH_SOURCE[0]}} == "${BASH_SOURCE[0]}" ]]; then
        [[ ${_cronlatch[success]} == *" $1 "* ]] || _cronlatch[failed]=${_cronlatch[failed]:-$2 $1}
    fi
}

# _cronlatch_on_command CODE LINE CODE_OF_EACH_STAGE... LAST_ARGUMENT
_cronlatch_on_command() {
    if [[ ${BASH_SOURCE[1]-${BASH_SOURCE[0]}} != "${BASH_SOURCE[0]}" || ${FUNCNAME[1]-} == _cronlatch_* ]]; then
        return 0
    fi
    [[ $BASHPID == "${_cronlatch[pid]}" ]] || _cronlatch_enter_subshell
    if [[ ${_cronlatch[failed]} ]] && _cronlatch_has_gone_on "$1"; then
        _cronlatch_examines '$?' || _cronlatch_report "${_cronlatch[failed]}"
        _cronlatch[failed]=''
    fi
    if [[ $1 == 0 || $BASH_COMMAND != "${_cronlatch[command]}" ]]; then
        _cronlatch[tested_at]=0
        [[ $1 == 0 || ${_cronlatch[depth]} != "${#FUNCNAME[@]}" ]] || _cronlatch_is_harmless "$1" || _cronlatch_check_chain "$1"
    elif ((_cronlatch[tested_at] < ${#FUNCNAME[@]})) && _cronlatch_is_test "$BASH_COMMAND"; then
        _cronlatch[tested_at]=${#FUNCNAME[@]}
    fi
    local _cronlatch_codes=''
    if (($# > 4)); then
        builtin printf -v _cronlatch_codes '%s ' "${@:3:$#-3}"
        _cronlatch_check_pipeline "$_cronlatch_codes" "${@:3:$#-3}"
    fi
    _cronlatch[codes]=$_cronlatch_codes
    [[ ${!:-} == "${_cronlatch[latest]}" ]] || _cronlatch[background]+="$! " _cronlatch[latest]=$!
    case ${_cronlatch[command]} in
    wait | 'wait '[!\$\"0-9]* | 'wait '[0-9]'>'* | disown*) _cronlatch[background]='' ;;
    'wait '*) _cronlatch[background]=${_cronlatch[background]/"${*: -1} "/} _cronlatch[collected]=127 ;;
    'trap - '* | "trap '' "* | 'trap "" '*)
        [[ ${_cronlatch[command]} != *EXIT* && ${_cronlatch[command]} != *' 0'* ]] || _cronlatch_watch_exit
        [[ ${_cronlatch[command]} != *ERR* ]] || _cronlatch_watch_errors
        ;;
    esac
    case $BASH_COMMAND in
    wait) _cronlatch_check_background "$2" ;;
    'set -'[!-]*) _cronlatch[options]+=$BASH_COMMAND ;;
    'trap '*) _cronlatch_give_way ;;
    'exit '[0-9]*) [[ $BASHPID != "$$" ]] || builtin echo exit >&"${_cronlatch[fd]}" || : ;;
    esac
    _cronlatch[line]=$2 _cronlatch[command]=$BASH_COMMAND _cronlatch[depth]=${#FUNCNAME[@]}
}

# Closing standard error hides the traps from `set -x`. The last argument keeps the value of `$_`.
set -o functrace
_cronlatch_watch_exit
_cronlatch_watch_errors
trap '{ :; } 2>&-' RETURN
trap '{ _cronlatch_on_command "$?" "$LINENO" "${PIPESTATUS[@]}" "$_"; } 2>&-' DEBUG

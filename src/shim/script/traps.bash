# shellcheck shell=bash
# Runs before a job's `shell` script, and reports the first failure that the script does not handle. It only observes:
# no option that it sets affects which commands run. mod.rs describes the two arguments and the reports.
#
# The ERR trap sees a command that fails outside a condition. The DEBUG trap runs before every command, and sees the
# exit codes of the previous pipeline. The EXIT and RETURN traps do nothing but cause one more DEBUG trap.
#
# The state is in an array, which `set -a` cannot export. The traps must succeed, for the sake of `set -e`.
declare -A _cronlatch=(
    [fd]=$1 [success]=" 0 $2 "
    [pid]=$$ [parent]=''              # The current shell or subshell, and the command that started it
    [line]=1 [command]='' [codes]=''  # The previous command, and the codes of the pipeline before it
    [failed]='' [done]=''             # A failure that the next command may yet handle; whether to report no more
    [background]='' [latest]=''       # The processes that `wait` would wait for, and the latest value of `$!`
)
shift 2
unset CRONLATCH_TRAPS

# _cronlatch_report 'LINE CODE'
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

_cronlatch_enter_subshell() {
    _cronlatch[pid]=$BASHPID _cronlatch[parent]=${_cronlatch[command]} _cronlatch[background]='' _cronlatch[latest]=${!:-}
    _cronlatch_watch_exit
    # A test examines the result of the substitutions in it.
    if _cronlatch_is_test "${_cronlatch[command]}" && [[ ${_cronlatch[command]} == *[\(\`]*"${BASH_COMMAND%% *}"* ]]; then
        _cronlatch[done]=1
    fi
}

# _cronlatch_check_pipeline CODE...: reports a failed stage that the success of the last one hides.
_cronlatch_check_pipeline() {
    local code hidden='' line script rest last IFS=' ' LC_ALL=C
    for code; do
        _cronlatch_is_harmless "$code" || hidden=${hidden:-$code}
    done
    if [[ ! $hidden ]] || ! _cronlatch_is_harmless "$code" || _cronlatch_examines PIPESTATUS; then
        return 0
    fi
    # Takes the text from the pipeline's line on, or from the line that it continues. Bash prints a command with its own
    # spacing, so that is removed.
    script=$BASH_EXECUTION_STRING rest=$BASH_EXECUTION_STRING
    for ((line = 1; line < _cronlatch[line]; line++)); do
        [[ ${rest%%$'\n'*} == *\\ ]] || script=${rest#*$'\n'}
        rest=${rest#*$'\n'}
    done
    script=\|${script:0:4096}
    script=${script//[[:space:]\\;\}\)]/}
    last=${_cronlatch[command]//[[:space:]\\;\}\)]/}
    # The codes remain until another command has ended. The same codes are news only if that ended a pipeline too.
    if [[ $* == "${_cronlatch[codes]}" && ($script != *[!\|]"|$last"* || $script == *"|$last|"[!\|]*) ]]; then
        return 0
    fi
    # No trap can see a `|| true` that is not executed.
    case ${script#*"|$last"} in
    '||true'* | '||:'*) ;;
    *) _cronlatch_report "${_cronlatch[line]} $hidden" ;;
    esac
}

# _cronlatch_check_background LINE: `wait` without arguments discards the exit codes, so this collects them first. It
# does not if a trapped signal could interrupt it, because the script's own `wait` would then miss that signal.
_cronlatch_check_background() {
    local pid code running IFS=$' \n'
    [[ $(trap -p HUP INT QUIT TERM USR1 USR2 ALRM CHLD) != *\'* ]] || return 0
    running=$(jobs -p)
    for pid in ${_cronlatch[background]}; do
        # A process substitution is no job, and may outlive the script.
        if [[ $running == *"$pid"* ]] || ! builtin kill -0 "$pid"; then
            builtin wait "$pid" && code=0 || code=$?
            # 143 is SIGTERM, with which a script ends its own helpers.
            ((code == 143)) || _cronlatch_is_harmless "$code" || _cronlatch_report "$1 $code"
        fi
    done
}

# _cronlatch_on_error CODE LINE: the failure is reported only once the script has gone on without examining it. If it
# ends the shell or a subshell instead, their exit code shows it.
_cronlatch_on_error() {
    # A file that the script sources counts as one command. Arithmetic such as `((count++))` fails if it yields 0.
    if [[ ${BASH_SOURCE[1]-${BASH_SOURCE[0]}} == "${BASH_SOURCE[0]}" && $BASH_COMMAND != '(('* ]]; then
        [[ ${_cronlatch[success]} == *" $1 "* ]] || _cronlatch[failed]=${_cronlatch[failed]:-$2 $1}
    fi
}

# _cronlatch_on_command CODE LINE CODE_OF_EACH_STAGE... LAST_ARGUMENT
_cronlatch_on_command() {
    if [[ ${BASH_SOURCE[1]-${BASH_SOURCE[0]}} != "${BASH_SOURCE[0]}" || ${FUNCNAME[1]-} == _cronlatch_on_error ]]; then
        return 0
    fi
    [[ $BASHPID == "${_cronlatch[pid]}" ]] || _cronlatch_enter_subshell
    if [[ ${_cronlatch[failed]} ]] && _cronlatch_has_gone_on "$1"; then
        _cronlatch_examines '$?' || _cronlatch_report "${_cronlatch[failed]}"
        _cronlatch[failed]=''
    fi
    if (($# > 4)); then
        _cronlatch_check_pipeline "${@:3:$#-3}"
        builtin printf -v '_cronlatch[codes]' '%s ' "${@:3:$#-3}"
        _cronlatch[codes]=${_cronlatch[codes]% }
    else
        _cronlatch[codes]=''
    fi
    [[ ${!:-} == "${_cronlatch[latest]}" ]] || _cronlatch[background]+=" $!" _cronlatch[latest]=$!
    case ${_cronlatch[command]} in
    wait | 'wait '* | disown*) _cronlatch[background]='' ;;
    'trap - '*EXIT* | 'trap - 0'*) _cronlatch_watch_exit ;;
    esac
    case $BASH_COMMAND in
    wait) _cronlatch_check_background "$2" ;;
    'exit '[0-9]*) [[ $BASHPID != "$$" ]] || builtin echo exit >&"${_cronlatch[fd]}" || : ;;
    esac
    _cronlatch[line]=$2 _cronlatch[command]=$BASH_COMMAND
}

# Closing standard error hides the traps from `set -x`. The last argument keeps the value of `$_`.
set -o errtrace -o functrace
_cronlatch_watch_exit
trap '{ :; } 2>&-' RETURN
trap '{ _cronlatch_on_error "$?" "$LINENO" "$_"; } 2>&-' ERR
trap '{ _cronlatch_on_command "$?" "$LINENO" "${PIPESTATUS[@]}" "$_"; } 2>&-' DEBUG

// Turns the steps of remedies into a script that does what their reader would do.
import { quoteForScript } from '../../../src/core/text/shell-words.js';
import type { RemedyStep } from '../../../src/protocol/cloudhsm/review.js';
import { CLI_PROMPT } from '../../../src/protocol/review-terms.js';

/** Every user has it, and it is the answer to every prompt. */
export const PASSWORD = 'aPassword1';

const FUNCTIONS = String.raw`
run() { echo "+ $1"; eval "$1" <<< $'${PASSWORD}\n${PASSWORD}'; }
repeat() {
  local deadline=$((SECONDS + 60)) now
  while now=$(eval "$1") || exit; [ "$now" != "$2" ]; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "$1 prints $now, not $2"; exit 1; }
    sleep 0.2
  done
}
compare() {
  local report
  echo "+ $1"
  COMPARISON=0
  report=$(eval "$1") || COMPARISON=$?
  echo "$report"
  [ "$COMPARISON" -le 1 ] || exit "$COMPARISON"
  eval "$(grep '^  CLOUDHSM_ROLE=' <<< "$report")"
}
find_client_certificate() {
  local settings=$(dirname "$(command -v configure-cli)")/../etc/cloudhsm-cli.cfg
  CLIENT_CERT=$(jq -r '.clusters[0].cluster.client_cert_hsm_tls_path' "$settings")
  CLIENT_KEY=$(jq -r '.clusters[0].cluster.client_key_hsm_tls_path' "$settings")
}
list_new_approvers() {
  cloudhsm-cli user list --cluster-id "$NEW_CLUSTER" |
    jq -r '.data.users[] | select(.role == "admin" and .quorum[0].status == "enabled").username'
}
open_session() {
  mkfifo questions answers
  cloudhsm-cli interactive "$@" < questions > answers &
  exec 3> questions 4< answers
  rm questions answers
}
close_session() { echo quit >&3; exec 3>&- 4<&-; wait; }
begin_mfa_login() {
  rm -f mfa.json
  printf '%s\n' "$@" >&3
  repeat '[ ! -s mfa.json ] || echo written' written
}
enter() {
  local line answer=
  printf '%s\n' "$@" >&3
  while IFS= read -t 60 -r line <&4 && answer+=$line && [ "$line" != '}' ]; do :; done
  echo "> $1: $answer"
  [[ $answer = *'"error_code": 0'* ]]
}`;

function listAnswers(command: string): string[] {
  if (command.startsWith('login ')) return [PASSWORD];
  return /^user (?:create|change-password) /.test(command) ? [PASSWORD, PASSWORD] : [];
}

function translateForShell(command: string): string {
  const [, options] = /^cloudhsm-cli interactive(.*)/.exec(command) ?? [];
  if (options !== undefined) return `open_session${options}`;
  const quoted = quoteForScript(command);
  if (/^\S+ bash compare-clusters.sh /.test(command)) return `compare ${quoted}`;
  if (command.includes('${CLIENT_CERT:')) return `find_client_certificate; run ${quoted}`;
  if (!command.includes('${APPROVER:')) return `run ${quoted}`;
  return `for APPROVER in $(list_new_approvers); do run ${quoted}; done`;
}

function translate(command: string): string {
  if (!command.startsWith(CLI_PROMPT)) return translateForShell(command);
  const typed = command.slice(CLI_PROMPT.length);
  if (typed === 'quit') return 'close_session';
  const action = typed.includes(' mfa-token-sign ') ? 'begin_mfa_login' : 'enter';
  return [action, quoteForScript(typed), ...listAnswers(typed)].join(' ');
}

function translateStep({ text, commands, until }: RemedyStep): string[] {
  const tolerance = text.includes('may report an error') ? ' || true' : '';
  const lines = commands.map((command) => translate(command) + tolerance);
  if (text.startsWith('If a quorum has refused')) return ['if $REFUSED; then', ...lines, 'fi'];
  if (text.includes("the new cluster's kmsuser")) {
    return [`REFUSED=false; ${lines.join('; ')} || REFUSED=true`];
  }
  if (until === undefined) return lines;
  return [...lines.slice(0, -1), `repeat ${quoteForScript(commands.at(-1) ?? '')} ${until}`];
}

/** @param adapt changes the lines of a step, for a reader who also acts on its text */
export function toScript(
  steps: readonly RemedyStep[],
  adapt = (_step: RemedyStep, lines: string[]) => lines,
): string {
  const body = steps.flatMap((step) => adapt(step, translateStep(step))).join('\n');
  const passwords = [...new Set(body.match(/\w*PASSWORD_OF_\w+/g))];
  return [FUNCTIONS, ...passwords.map((name) => `${name}=${PASSWORD}`), body].join('\n');
}

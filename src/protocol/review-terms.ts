// What every reader of a review needs. It imports no schema, so that a browser can load it.
import { line } from '../core/text/printable-text.js';
import { sh } from '../core/text/shell-words.js';
import type { Review, ReviewedRule, ReviewFinding } from './cloudhsm/review.js';

/** Begins each command that is typed into `cloudhsm-cli interactive`, as in AWS's guide. */
export const CLI_PROMPT = 'aws-cloudhsm > ';

/** A user can have only one active token for each service. */
export const DELETE_TOKENS = 'quorum token-sign delete --scope user';

/** How to follow the fixes of a review. */
export const FIX_INSTRUCTIONS = {
  order: 'Apply the fixes from the top, because each builds on the fixes above it.',
  variables: '"${NAME:?}" is a shell variable that you set, unless an earlier step has set it.',
  trouble:
    'Stop and review again after an unexpected error, ' +
    'or if a wait shows DEGRADED or FAILED, or lasts an hour.',
  session:
    `Type "${CLI_PROMPT.trim()}" lines into cloudhsm-cli, ` +
    'and the lines between them into another shell.',
  tokens: 'If an earlier attempt has left an active token, first type:',
};

/** An old AWS CLI ignores the endpoint in the environment, and would reach the real AWS. */
export const USE_KEYSPAN = 'eval "$(keyspan env)"; aws() { keyspan aws "$@"; }';

/** The command after which a shell's `aws` and `cloudhsm-cli` reach the installation in `home`. */
export const formatShellSetUp = (home: string): string =>
  sh`export KEYSPAN_HOME=${home}; ` + USE_KEYSPAN;

export const needsClient = (commands: readonly string[]): boolean =>
  commands.some(
    (command) => command.startsWith('configure-cli') || command.includes('key-store-runbook.sh'),
  );

/** The commands that install Keyspan's version of AWS's client, and configure it for a cluster. */
export const listClientSetUp = (cluster: string): string[] => [
  'keyspan cloudhsm-client install --prefix cloudhsm',
  'export PATH="$PWD/cloudhsm/bin:$PATH"',
  'cp "${CUSTOMER_CA:-$KEYSPAN_HOME/public/customerCA.crt}" cloudhsm/etc/customerCA.crt',
  sh`configure-cli --cluster-id ${cluster}`,
];

/** Whether a rule that applies was not checked, or only in part. */
export const isUnchecked = ({ result, reason }: ReviewedRule): boolean =>
  reason !== undefined && result !== 'not applicable';

export const failsStrict = (rule: ReviewedRule): boolean => isUnchecked(rule) && !rule.accepted;

/** A rule may find thousands of keys. */
export const FINDINGS_SHOWN_MAX = 10;

/** One line under a review's verdict. */
export interface Headline {
  readonly kind: ReviewFinding['kind'] | 'note';
  readonly rule: string;
  readonly text: string;
}

/** @param findings all of one rule */
function shorten(findings: readonly Headline[]): readonly Headline[] {
  const [next, ...others] = findings.slice(FINDINGS_SHOWN_MAX);
  if (!next || others.length === 0) return findings;
  const text = `This rule has ${others.length + 1} more findings.`;
  return [...findings.slice(0, FINDINGS_SHOWN_MAX), { ...next, text }];
}

/** What the results do not show comes first, so that no list of findings can bury it. */
export function listHeadlines({ findings, rules }: Review): Headline[] {
  const open = findings.filter(({ accepted }) => !accepted);
  const ids = new Set(open.map(({ rule }) => rule));
  const notes = rules.flatMap(({ id, caveat }): Headline[] =>
    caveat === undefined ? [] : [{ kind: 'note', rule: id, text: caveat }],
  );
  return [...notes, ...[...ids].flatMap((id) => shorten(open.filter(({ rule }) => rule === id)))];
}

/** Says how to collect the cluster's keys, if the review lacks them. */
export function explainKeyCollection({ rules, cluster }: Review): string[] {
  // this rule needs nothing but the list of keys
  if (!rules.some((rule) => rule.id === 'key-exportable' && isUnchecked(rule))) return [];
  const command = sh`keyspan cluster review ${cluster} --commands`;
  return [
    `To collect the keys, use the script from "${command}".`,
    'Read its first lines, which say how to choose the account and the login.',
  ];
}

export const describeMissing = ({ missing }: Review): string =>
  line`To pass, the review also needs: ${missing.join('; ')}.`;

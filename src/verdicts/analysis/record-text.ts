// The gaps and denials of a record, in the words that every verdict and every format uses. Pure.
import { shortenArn } from '../../core/arn.js';
import { line } from '../../core/text/printable-text.js';
import { ROUTING_ADVICE } from '../../protocol/aws/routing-advice.js';
import type { Denial } from '../../protocol/keyspan/denial.js';
import type { Gap, ProgramSelection, RunRecord } from '../../protocol/keyspan/record.js';

export const count = (number: number, noun: string): string =>
  `${number} ${noun}${number === 1 ? '' : 's'}`;

export const UNANSWERED =
  "Keyspan's daemon could not be reached or did not answer in time, " +
  'or a program fetched too many function lists, ' +
  'so some calls went on without their injected failures';

const KEEP_RECORDS = 'To judge that too, start it with --reports DIR, and run keyspan report DIR.';

/** The other gaps are only listed. */
const FATAL: readonly Gap['kind'][] = [
  'lost-calls',
  'missed-failures',
  'unreached-installation',
  'lost-run',
  'ignored-option',
  'unlisted-callers',
  'unscaled-wait',
  'other-machine',
  'idle-installation',
];

/** An installation without `--record-calls` has that gap even if it has served no call. */
export const isFatal = ({ kind, count: times }: Gap): boolean =>
  kind === 'unrecorded-calls' ? times > 0 : FATAL.includes(kind);

export function describeGap({ kind, subject, caller = '', count: times }: Gap): string {
  switch (kind) {
    case 'lost-calls':
      return `At least ${count(times, 'call')} could not be recorded, and may have had findings.`;
    case 'missed-failures':
      return `${UNANSWERED}.`;
    case 'unreached-installation':
      return (
        line`Keyspan could not reach the installation in ${subject} to judge its calls. ` +
        'Its daemon may have ended, or have another version.'
      );
    case 'lost-run':
      return (
        'An inner installation left no record, because it has ' +
        'another user or the disk is full.'
      );
    case 'ignored-option':
      return (
        line`The script's keyspan up has ${subject}, which did not apply to all its requests. ` +
        'Give the same to the surrounding command.'
      );
    case 'shared-installation':
      return (
        `${times} runs of kits shared keys that each has to itself ` +
        'otherwise. Give them --separate.'
      );
    case 'bypassed-role':
      return line`${caller} bypassed the role with ${subject} (${count(times, 'request')}).`;
    case 'unserved-request':
      return line`Keyspan does not emulate ${subject}, which got ${count(times, 'request')}.`;
    case 'changed-role':
      return line`A seed or a request changed the policies of ${shortenArn(subject)} in the run.`;
    case 'other-library':
      return line`The usual library's calls, in an inner run that watched ${subject} instead.`;
    case 'unrecorded-calls': {
      const calls =
        times > 0 ? `At least ${count(times, 'PKCS #11 call')} went unrecorded` : 'PKCS #11 calls';
      return `${calls}. To record them, start Keyspan with --record-calls.`;
    }
    case 'other-machine':
      return (
        line`The machine ${subject} keeps a record of its own. ` +
        'Start all machines with one folder for --reports, and give the report that folder.'
      );
    case 'idle-installation':
      return (
        line`The newest record, ${subject}, saw no application, and the others are older. ` +
        "If that is intended, delete that file. For shards, name each shard's folder."
      );
    case 'earlier-start':
      return `What happened before Keyspan was restarted. ${KEEP_RECORDS}`;
    case 'unlisted-denials':
      return `${count(times, 'more denied request')}, for which the list had no room.`;
    case 'unlisted-notes':
      return `${count(times, 'more note')} on uncertain rules, for which the list had no room.`;
    case 'unlisted-callers':
      return 'There were more roles and users than a record tells apart, so omit --as.';
    case 'unscaled-wait':
      return (
        'These steps are slow on AWS, but ended at once, ' +
        line`which hides a missing wait: ${subject}. ` +
        'Start that installation with --require-waits, or judge with --no-require-waits.'
      );
    case 'unreviewed-cluster':
      return 'Whether the cluster that it has initialized is sound. Run keyspan cluster review.';
  }
}

/** Says why no verdict on this record can be a pass, if that is so. */
export const describeFatalGaps = ({ gaps }: Pick<RunRecord, 'gaps'>): string | undefined =>
  joinWaits(gaps.filter(isFatal)).map(describeGap).join(' ') || undefined;

const describeDenial = ({ action, caller, resource, reason, count: times }: Denial): string =>
  line`${action} for ${shortenArn(caller)}${resource ? ` on ${resource}` : ''} ` +
  line`(${count(times, 'time')}): ${reason}`;

export interface Remark {
  readonly title: string;
  readonly lines: readonly string[];
}

/** A runbook has many slow steps, and one option covers them all. */
export function joinWaits(gaps: readonly Gap[]): Gap[] {
  const waits = gaps.filter(({ kind }) => kind === 'unscaled-wait');
  const subject = waits.map((gap) => gap.subject.replace(/.*:/, '')).join(', ');
  const others = gaps.filter((gap) => !waits.includes(gap));
  return [...waits.slice(0, 1).map((gap) => ({ ...gap, subject })), ...others];
}

/** The subject of any other unserved request is `service:Action`. */
const isOtherService = ({ kind, subject }: Gap): boolean =>
  kind === 'unserved-request' && !subject.includes(':');

/** Lists what a reader must know, although it changes no exit code. */
export const listRemarks = ({ denials, gaps }: Pick<RunRecord, 'denials' | 'gaps'>): Remark[] =>
  [
    { title: 'Denied by a policy', lines: denials.map(describeDenial) },
    {
      title: 'Not judged',
      lines: [
        ...gaps.filter((gap) => !isFatal(gap)).map(describeGap),
        ...(gaps.some(isOtherService) ? [ROUTING_ADVICE] : []),
      ],
    },
  ].filter(({ lines }) => lines.length > 0);

export const formatRemark = ({ title, lines }: Remark): string[] => [
  `${title}:`,
  ...lines.map((one) => `  ${one}`),
];

export const describeIgnored = (selection: ProgramSelection | undefined): string | undefined =>
  selection?.ignored.length ? line`--program left out ${selection.ignored.join(', ')}.` : undefined;

/** A misspelled name must not look like a program without faults. */
export function describeSilent(selection: ProgramSelection | undefined): string | undefined {
  if (!selection?.silent.length) return undefined;
  const silent = line`No program named ${selection.silent.join(' or ')} made a call.`;
  return [silent, describeIgnored(selection)].filter(Boolean).join(' ');
}

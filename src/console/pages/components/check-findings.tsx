import type { ComponentChildren as Children } from 'preact';
import { formatFields } from '../../../protocol/keyspan/pkcs11-trace.js';
import type { AnyFinding } from '../../../protocol/keyspan/request-check.js';
import { capitalize } from '../../../core/text/capitalize.js';
import { plural } from '../state/format.js';
import { nameApplication } from '../state/application-name.js';
import { FindingItem } from './finding-item.js';
import { Notice, Panel } from './layout.js';
import { describeProblem } from '../../../protocol/rules/check-rules.js';

const MARKS = {
  refused: { tone: 'bad', kind: 'Refused' },
  different: { tone: 'warn', kind: 'Different' },
  uncertain: { tone: 'warn', kind: 'Uncertain' },
  tolerated: { tone: 'off', kind: 'Harmless' },
} as const;

interface CheckProps {
  readonly findings: readonly AnyFinding[];
  readonly notes: readonly AnyFinding[];
  readonly omitted: number;
  /** how much was checked */
  readonly checked: string;
  /** what to say if there are no findings */
  readonly empty: Children;
}

/** What AWS would refuse or do differently, divided as `keyspan check` divides it. */
export function CheckFindings({ findings, notes, omitted, checked, empty }: CheckProps) {
  const failing = findings.filter(({ kind }) => kind !== 'token');
  const setup = findings.filter(({ kind }) => kind === 'token');
  return (
    <>
      {omitted > 0 && (
        <Notice tone="warn">The list is full, and lacks {plural(omitted, 'finding')}.</Notice>
      )}
      <Panel title="Findings" aside={`${checked} checked`} flush>
        {failing.length > 0 ? <FindingList findings={failing} /> : empty}
      </Panel>
      {setup.length > 0 && (
        <Panel title="Token set-up" aside="Differs on CloudHSM, but never fails the check" flush>
          <FindingList findings={setup} />
        </Panel>
      )}
      {notes.length > 0 && (
        <Panel title="Notes" aside="These never fail the check" flush>
          <FindingList findings={notes} />
        </Panel>
      )}
    </>
  );
}

const FindingList = ({ findings }: { findings: readonly AnyFinding[] }) => (
  <ul class="findings">
    {findings.map((finding) => (
      <FindingItem
        key={finding.subject}
        {...MARKS[finding.outcome]}
        title={describeProblem(finding)}
        rule={finding.rule}
        seen={<Occurrence {...finding} />}
        why={`${capitalize(finding.reason)}.`}
        fix={finding.advice}
      />
    ))}
  </ul>
);

function describeCaller(call: AnyFinding['firstCall']): string {
  if (!('caller' in call)) return nameApplication(call);
  return call.resource === undefined ? call.caller : `${call.caller} on ${call.resource}`;
}

const Occurrence = ({ subject, count, firstCall }: AnyFinding) => (
  <>
    <p>{subject}</p>
    {count === 1 ? 'Once, in ' : `${plural(count, 'time')}, first in `}
    <code>{firstCall.function}</code> by {describeCaller(firstCall)}
    {firstCall.test !== undefined && `, during the test "${firstCall.test}"`}.
    {'arguments' in firstCall && (
      <details>
        <summary>Arguments</summary>
        <code>{formatFields(firstCall.arguments)}</code>
      </details>
    )}
  </>
);

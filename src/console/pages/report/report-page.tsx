import { shortenArn } from '../../../core/arn.js';
import type { RecordSummary } from '../../../protocol/keyspan/record.js';
import { describeSighting, type WasteNote } from '../../../protocol/keyspan/waste.js';
import { ActionButton } from '../components/action-button.js';
import { CheckFindings } from '../components/check-findings.js';
import { CopyButton } from '../components/command.js';
import { CodeBlock, Empty, ErrorNotice, Notice, Page, Panel } from '../components/layout.js';
import { Table, type Column } from '../components/table.js';
import { defineAction } from '../state/actions.js';
import { plural } from '../state/format.js';
import { useQuery, type Query } from '../state/query.js';
import { OtherMachines } from '../tokens/other-machines.js';
import { Denials } from './denials.js';

const WASTE: readonly Column<WasteNote>[] = [
  { title: 'Habit', class: 'wrap', cell: ({ subject }) => subject },
  { title: 'Seen', class: 'wide wrap', cell: describeSighting },
  { title: 'Fix', class: 'wrap', cell: ({ advice }) => advice },
];

export function ReportPage() {
  // it has no bytes, so its JSON has the same type, but is too deep for the compiler to see that
  const { data: received, error }: Query<unknown> = useQuery('OwnRecordSummary', {});
  const data = received as RecordSummary | undefined;
  const reset = (
    <ActionButton
      action={defineAction('keyspan report --reset', 'OwnRecordReset', {})}
      confirm={[
        'Begin a new record?',
        'The findings, denials and policies on this page are discarded, also for keyspan report.',
      ]}
    >
      Begin a new record
    </ActionButton>
  );
  return (
    <Page
      title="Report"
      summary="What AWS would have refused, and the permissions that your application has used."
      actions={reset}
    >
      <ErrorNotice error={error} />
      <OtherMachines />
      {data && <Findings {...data} />}
      {data && <Coverage {...data} />}
      {data && <Policies {...data} />}
    </Page>
  );
}

function Findings({ record, gaps, hasSeen, obstacle }: RecordSummary) {
  const { requests, calls, denials } = record;
  const waste = record.waste?.notes ?? [];
  const ofRequests = plural(requests.requests, 'AWS request');
  const empty = (
    <Empty title={hasSeen ? 'No findings so far' : 'No application has been seen yet'}>
      In CI, use <code>keyspan report</code>.
    </Empty>
  );
  return (
    <>
      {hasSeen && obstacle && (
        <Notice tone="bad">
          <code>keyspan report</code> would fail. {obstacle}
        </Notice>
      )}
      <CheckFindings
        findings={[...requests.findings, ...(calls?.findings ?? [])]}
        notes={[...requests.notes, ...(calls?.notes ?? [])]}
        omitted={requests.omitted + (calls?.omitted ?? 0)}
        checked={
          calls?.calls ? `${plural(calls.calls, 'PKCS #11 call')} and ${ofRequests}` : ofRequests
        }
        empty={empty}
      />
      {waste.length > 0 && (
        <Panel title="Wasteful" flush>
          <Table
            label="Wasteful habits"
            columns={WASTE}
            rows={waste}
            rowKey={({ subject }) => subject}
          />
        </Panel>
      )}
      {gaps.map((text) => (
        <Notice key={text} tone="warn">
          Not judged: {text}
        </Notice>
      ))}
      {denials.length > 0 && <Denials denials={denials} />}
    </>
  );
}

const Coverage = ({ coverage }: RecordSummary) => (
  <Panel title="Coverage">
    {coverage.map((text) => (
      <p key={text}>{text}</p>
    ))}
  </Panel>
);

function Policies({ policies, isTruncated }: RecordSummary) {
  if (isTruncated) {
    return (
      <Notice tone="warn">
        There is no policy, because more permissions were used than Keyspan records.
      </Notice>
    );
  }
  return (
    <>
      {policies.map(({ holder, text, remarks }) => (
        <Panel
          key={holder}
          title={`The policy that ${shortenArn(holder)} has used`}
          aside={<CopyButton text={text} what="the policy" isNamed />}
        >
          <div class="stack">
            <CodeBlock label={`The policy of ${shortenArn(holder)}`} text={text} />
            <div>
              {remarks.map((remark, at) => (
                <p key={at} class={remark.startsWith(' ') ? 'remark-item' : 'remark'}>
                  {remark}
                </p>
              ))}
            </div>
          </div>
        </Panel>
      ))}
    </>
  );
}

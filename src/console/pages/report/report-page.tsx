import { shortenArn } from '../../../core/arn.js';
import type { Denial, RecordSummary } from '../../../protocol/keyspan/record.js';
import { ActionButton } from '../components/action-button.js';
import { CopyButton } from '../components/command.js';
import { CodeBlock, Empty, ErrorNotice, Notice, Page, Panel } from '../components/layout.js';
import { Table, type Column } from '../components/table.js';
import { defineAction } from '../state/actions.js';
import { plural } from '../state/format.js';
import { useQuery, type Query } from '../state/query.js';
import { FindingList } from '../trace/findings.js';

const DENIALS: readonly Column<Denial>[] = [
  { title: 'Action', class: 'mono', cell: ({ action }) => action },
  { title: 'Caller', class: 'wide', cell: ({ caller }) => shortenArn(caller) },
  { title: 'Why', class: 'fill wrap', cell: ({ reason }) => reason },
  { title: 'Times', class: 'wide end', cell: ({ count }) => count },
];

export function ReportPage() {
  // it has no bytes, so its JSON has the same type, but is too deep for the compiler to see that
  const { data: received, error }: Query<unknown> = useQuery('OwnRecordSummary', {});
  const data = received as RecordSummary | undefined;
  const reset = (
    <ActionButton action={defineAction('keyspan report --reset', 'OwnRecordReset', {})}>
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
      {data && <Findings {...data} />}
      {data && <Policies {...data} />}
    </Page>
  );
}

function Findings({
  record: { requests, calls, denials },
  gaps,
  failures,
  hasSeen,
}: RecordSummary) {
  const ofCalls = calls?.findings.filter(({ kind }) => kind !== 'token') ?? [];
  const findings = [...requests.findings, ...ofCalls];
  return (
    <>
      <Panel title="Findings" aside={`${plural(requests.requests, 'AWS request')} checked`} flush>
        {findings.length > 0 ? (
          <FindingList findings={findings} />
        ) : (
          <Empty title={hasSeen ? 'No findings so far' : 'No application has been seen yet'}>
            In CI, use <code>keyspan report</code>.
          </Empty>
        )}
      </Panel>
      {gaps.map((text) => (
        <Notice key={text} tone="warn">
          Not judged: {text}
        </Notice>
      ))}
      {failures.map((text) => (
        <Notice key={text} tone="warn">
          {text}
        </Notice>
      ))}
      {denials.length > 0 && (
        <Panel title="Denied by a policy" flush>
          <Table
            label="Denials"
            columns={DENIALS}
            rows={denials}
            rowKey={({ action, caller }) => `${action} ${caller}`}
          />
        </Panel>
      )}
    </>
  );
}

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
      {policies.map(({ holder, text }) => (
        <Panel
          key={holder}
          title={`The policy that ${shortenArn(holder)} has used`}
          aside={<CopyButton text={text} what="the policy" isNamed />}
        >
          <div class="stack">
            <p class="muted">
              It was not proved by a replay, and code that did not run may need more.
            </p>
            <CodeBlock label={`The policy of ${shortenArn(holder)}`} text={text} />
          </div>
        </Panel>
      ))}
    </>
  );
}

import { useState } from 'preact/hooks';
import { printable } from '../../../core/text/printable-text.js';
import type { RemedyStep, Review, ReviewFinding } from '../../../protocol/cloudhsm/review.js';
import { ActionButton } from '../components/action-button.js';
import { Details, Notice, Panel } from '../components/layout.js';
import { defineAction } from '../state/actions.js';
import { Command } from '../components/command.js';

const Step = ({ text, commands, until, irreversible }: RemedyStep) => (
  <li>
    {irreversible && <strong>Cannot be undone: </strong>}
    {printable(text)}
    {commands.map((command, at) => (
      <Command key={at} text={command} />
    ))}
    {until !== undefined && `Repeat the last command until it prints ${until}.`}
  </li>
);

const FindingNotice = ({ kind, rule, text, harm, steps }: ReviewFinding) => (
  <>
    <Notice tone={kind === 'fault' ? 'bad' : 'warn'}>
      <strong>
        {kind === 'fault' ? 'Fault' : 'Advice'} ({rule}).
      </strong>{' '}
      {printable(text)} {harm}
    </Notice>
    <details>
      <summary>Remedy, after those above</summary>
      <ol class="numbered">
        {steps.map((step, at) => (
          <Step key={at} {...step} />
        ))}
      </ol>
    </details>
  </>
);

function Result({ summary, findings, rules }: Review) {
  const list = (wanted: string): string =>
    rules.flatMap(({ id, result }) => (result === wanted ? id : [])).join(', ') || 'none';
  const entries = { ...summary, passed: list('passed'), 'not checked': list('not checked') };
  const capitalize = (name: string): string => name.replace(/^./, (first) => first.toUpperCase());
  return (
    <>
      <Details
        items={Object.entries(entries).map(([name, value]) => [capitalize(name), printable(value)])}
      />
      {findings.map((one) => (
        <FindingNotice key={one.subject} {...one} />
      ))}
    </>
  );
}

/** A review makes requests that are audited, so it runs only when asked. */
export function ClusterReview({ cluster }: { cluster: string }) {
  const [review, setReview] = useState<Review>();
  const action = defineAction(`keyspan cluster review ${cluster}`, 'ClusterReview', { cluster });
  const button = (
    <ActionButton action={action} onDone={setReview}>
      {review ? 'Review again' : 'Review the cluster'}
    </ActionButton>
  );
  return (
    <Panel title="Review" aside={button}>
      {review ? (
        <Result {...review} />
      ) : (
        <p class="muted">Would its zones, admins, quorums and backups be sound on AWS?</p>
      )}
    </Panel>
  );
}

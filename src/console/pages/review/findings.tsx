import { printable } from '../../../core/text/printable-text.js';
import type { RemedyStep, Review, ReviewFinding } from '../../../protocol/cloudhsm/review.js';
import {
  CLI_PROMPT,
  DELETE_TOKENS,
  FIX_INSTRUCTIONS,
  formatShellSetUp,
  listClientSetUp,
  needsClient,
} from '../../../protocol/review-terms.js';
import { Command } from '../components/command.js';
import { FindingItem } from '../components/finding-item.js';
import { Panel } from '../components/layout.js';
import { Mark } from '../components/status.js';
import { plural } from '../state/format.js';
import { installation } from '../state/live.js';

const MARKS = {
  fault: { tone: 'bad', kind: 'Fault' },
  advice: { tone: 'warn', kind: 'Advice' },
} as const;

export function Findings({ findings, cluster }: Review) {
  if (findings.length === 0) return null;
  const commands = findings.flatMap(({ steps }) => steps).flatMap((step) => step.commands);
  return (
    <Panel title="Findings" flush>
      {commands.length > 0 && <Instructions commands={commands} cluster={cluster} />}
      <ul class="findings">
        {findings.map(({ subject, kind, rule, title, text, harm, fix, steps }) => (
          <FindingItem
            key={subject}
            {...MARKS[kind]}
            title={title}
            rule={rule}
            seen={printable(text)}
            why={steps.length > 0 && harm}
            fix={steps.length > 0 && <Fix fix={fix} steps={steps} />}
          />
        ))}
      </ul>
    </Panel>
  );
}

const Instructions = ({ commands, cluster }: { commands: readonly string[]; cluster: string }) => (
  <div class="panel-body review-instructions">
    <ul class="bulleted muted">
      <li>
        {FIX_INSTRUCTIONS.order} {FIX_INSTRUCTIONS.trouble}
      </li>
      <li>
        {FIX_INSTRUCTIONS.variables} The command <code>keyspan credentials --cluster ID</code> shows
        the passwords that Keyspan has chosen.
      </li>
      {commands.some((command) => command.startsWith(CLI_PROMPT)) && (
        <li>
          {FIX_INSTRUCTIONS.session} {FIX_INSTRUCTIONS.tokens} <code>{DELETE_TOKENS}</code>
        </li>
      )}
    </ul>
    <p>The commands are written for AWS. First point your shell at this installation:</p>
    <Command text={formatShellSetUp(installation.value?.home ?? '')} />
    {needsClient(commands) && <ClientSetUp cluster={cluster} />}
  </div>
);

function ClientSetUp({ cluster }: Pick<Review, 'cluster'>) {
  return (
    <>
      <p>
        Then set up AWS's client, which has <code>configure-cli</code>. If you initialized the
        cluster with your own CA, first set <code>CUSTOMER_CA</code> to its certificate file.
      </p>
      <Command text={listClientSetUp(cluster).join('\n')} />
    </>
  );
}

const Fix = ({ fix, steps }: Pick<ReviewFinding, 'fix' | 'steps'>) => (
  <>
    <p>{fix}</p>
    <details class="review-fold">
      <summary>{plural(steps.length, 'step')}</summary>
      <Steps steps={steps} />
    </details>
  </>
);

const Steps = ({ steps }: { steps: readonly RemedyStep[] }) => (
  <ol class="review-steps">
    {steps.map((step, at) => (
      <Step key={at} {...step} />
    ))}
  </ol>
);

const Step = ({ text, commands, until, irreversible }: RemedyStep) => (
  <li>
    <p>
      {irreversible && <Mark tone="bad">Cannot be undone</Mark>} {printable(text)}
    </p>
    {commands.map((command, at) => (
      <StepCommand key={at} command={command} />
    ))}
    {until !== undefined && (
      <p>
        Repeat the last command until it prints <code>{until}</code>.
      </p>
    )}
  </li>
);

function StepCommand({ command }: { command: string }) {
  if (!command.startsWith(CLI_PROMPT)) return <Command text={command} />;
  return <Command prompt={CLI_PROMPT} text={command.slice(CLI_PROMPT.length)} />;
}

import type { ComponentChildren as Children } from 'preact';
import type { ConnectionSecrets } from '../../../protocol/console/application-views.js';
import { CopyButton } from '../components/command.js';
import { Details, Panel } from '../components/layout.js';
import type { Target } from './snippets.js';

interface SettingsProps {
  readonly target: Target;
  /** undefined while they are hidden */
  readonly secrets: ConnectionSecrets | undefined;
}

const HIDDEN = (
  <span class="muted" role="img" aria-label="Hidden">
    ••••••••••••
  </span>
);

/** A row of `Details` with a value to copy, or else with what stands in its place. */
const row = (name: string, value: string | undefined, instead?: Children) =>
  [
    name,
    value === undefined ? (
      instead
    ) : (
      <span class="setting">
        <code>{value}</code>
        <CopyButton text={value} what={name} />
      </span>
    ),
  ] as const;

const printedBy = (command: string) => (
  <span class="muted">
    <code>{command}</code> compiles it
  </span>
);

export const AwsSettings = ({ target, secrets }: SettingsProps) => (
  <Panel title="AWS endpoint">
    <Details
      items={[
        row('Endpoint', target.endpoint),
        row('Region', target.region),
        row('Access key id', target.accessKeyId),
        row('Secret key', secrets?.secretAccessKey, HIDDEN),
        row('CA for HTTPS', target.ca),
      ]}
    />
  </Panel>
);

export function HsmSettings({ target, secrets }: SettingsProps) {
  const { token, cloudHsm } = target;
  const unknownPin = <span class="muted">The one that was chosen for this token</span>;
  return (
    <Panel title="PKCS #11 and JCE">
      <Details
        items={[
          row('Module', target.module, printedBy('keyspan env')),
          row('Socket', target.socket),
          row('Token', token?.label),
          row('Slot', token && String(token.slot)),
          row('PIN', token && secrets?.pin, token && (token.isPinKnown ? HIDDEN : unknownPin)),
          row('JCE provider', target.jar, printedBy('keyspan cloudhsm-client jar')),
          row('Crypto-user', cloudHsm?.username),
          row('Password', cloudHsm && secrets?.password, cloudHsm && HIDDEN),
        ]}
      />
    </Panel>
  );
}

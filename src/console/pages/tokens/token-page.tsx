import { printableName } from '../../../core/text/printable-text.js';
import type { TokenStatus } from '../../../protocol/keyspan/operator.js';
import { describeTokenLosses } from '../../../protocol/keyspan/token-loss.js';
import { ActionButton } from '../components/action-button.js';
import { Command } from '../components/command.js';
import { HsmName } from '../components/hsm-name.js';
import { Details, ErrorNotice, Page, Panel } from '../components/layout.js';
import { NotFound } from '../components/not-found.js';
import { Mark } from '../components/status.js';
import { TokenLosses } from '../components/token-losses.js';
import { pkcs11Tool } from '../connect/pkcs11-tool.js';
import { formatShellSetup } from '../connect/shell-setup.js';
import { defineAction } from '../state/actions.js';
import { plural } from '../state/format.js';
import { installation } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link } from '../state/route.js';
import { sh } from '../../../core/text/shell-words.js';
import { TokenObjects } from './token-objects.js';

/** An application may initialize a token without a label. */
export const nameToken = ({ label, serial }: TokenStatus): string => printableName(label) || serial;

/** Returns the label if it can stand for this token, and no other, in a command. */
function findUsableLabel({ label }: TokenStatus, all: readonly TokenStatus[]): string | undefined {
  const isUnique = all.filter((one) => one.label === label).length === 1;
  return isUnique && /^(?!-)\P{Cc}+$/u.test(label) ? label : undefined;
}

const AllTokens = () => <a href={link('tokens')}>All tokens</a>;

export function TokenPage({ serial }: { serial: string }) {
  const { data, error } = useQuery('TokenList', {});
  if (!data) return <ErrorNotice error={error} />;
  const token = data.tokens.find((one) => one.serial === serial);
  if (!token) return <NotFound noun="token" name={serial} list={<AllTokens />} />;
  const label = findUsableLabel(token, data.tokens);
  return (
    <Page
      title={nameToken(token)}
      summary={<AllTokens />}
      actions={
        <ActionButton
          class="danger"
          action={defineAction(sh`keyspan token delete ${label ?? serial} --yes`, 'TokenDelete', {
            serial,
          })}
          confirm={[
            `Delete the token ${nameToken(token)}?`,
            'If you may need the token again, run keyspan snapshot take first. ' +
              `This destroys ${plural(token.objects, 'object')}, and closes all its sessions.`,
          ]}
          onDone={() => (location.hash = link('tokens'))}
        >
          Delete the token
        </ActionButton>
      }
    >
      <TokenLosses losses={describeTokenLosses([token])} />
      <div class="columns">
        <About {...token} />
        <UseIt token={token} label={label} />
      </div>
      <TokenObjects token={token} name={label ?? serial} />
    </Page>
  );
}

export function ServedBy({ hsm, isUnavailable }: Pick<TokenStatus, 'hsm' | 'isUnavailable'>) {
  if (hsm !== null) return <HsmName id={hsm} />;
  if (isUnavailable) return <Mark tone="bad">No HSM available</Mark>;
  return <span class="muted">Not in use</span>;
}

const About = ({ slot, serial, hasPin, ...service }: TokenStatus) => (
  <Panel title="Token">
    <Details
      items={[
        ['Slot', <code>{slot}</code>],
        ['Serial number', <code>{serial}</code>],
        ['User PIN', hasPin ? 'Set' : 'Not set. The security officer sets it with C_InitPIN.'],
        ['Served by', <ServedBy {...service} />],
      ]}
    />
  </Panel>
);

function UseIt({ token, label }: { token: TokenStatus; label: string | undefined }) {
  const { data, error } = useQuery('ConnectionShow', {});
  const choice = label === undefined ? sh`--slot ${token.slot}` : sh`--token-label ${label}`;
  const login = token.hasPin ? ' --login' : '';
  // this compiles a missing module
  const setup =
    data && !data.module ? `${formatShellSetup(data, installation.value?.home ?? '')}\n` : '';
  return (
    <Panel title="Use it" aside={<a href={link('connect')}>Other clients</a>}>
      <ErrorNotice error={error} />
      {data && <Command text={`${setup}${pkcs11Tool(data)} ${choice}${login} --list-objects`} />}
      {data && token.hasPin && <p class="muted">It asks for the user PIN.</p>}
    </Panel>
  );
}

import { useEffect, useState } from 'preact/hooks';
import { printableName } from '../../../core/text/printable-text.js';
import type { SignMechanism } from '../../../protocol/hsm/mechanisms.js';
import type { DescribedKey, KeyUser } from '../../../protocol/hsm/session-results.js';
import { ActionButton } from '../components/action-button.js';
import { TextArea, TextField, useField } from '../components/fields.js';
import { FormButtons } from '../components/form-buttons.js';
import { HsmName } from '../components/hsm-name.js';
import { Details, ErrorNotice, Page, Panel } from '../components/layout.js';
import { isUnknown, NotFound } from '../components/not-found.js';
import { Mark } from '../components/status.js';
import { defineAction } from '../state/actions.js';
import { cloudhsmCli } from '../state/callers.js';
import { toBase64 } from '../state/format.js';
import { clusters } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link } from '../state/route.js';
import { formatOptions } from '../../../core/text/shell-words.js';
import { login as currentLogin, type Login } from './user-login.js';

export const listUsers = (users: readonly KeyUser[]): string =>
  users.map(({ username }) => username).join(', ');

export function UserKeyPage({ login, reference }: { login: Login; reference: string }) {
  const { session, user } = login;
  const { data, error } = useQuery('KeyFind', {
    session,
    filter: { reference },
    verbose: true,
    availabilityCheck: false,
  });
  const copies = useQuery('UserKeyCopies', data && { session, key: reference }).data;
  useEffect(() => {
    if (error?.code === 'HsmNotLoggedIn') currentLogin.value = undefined;
  }, [error]);
  const key = data?.keys.find((one) => 'key-info' in one);
  const list = <a href={link('keys', { view: 'users' })}>All keys of {user.username}</a>;
  if (isUnknown(error) || (data && !key)) {
    return (
      <NotFound noun="key" name={reference} list={list}>
        {user.username} can see no key with this reference.
      </NotFound>
    );
  }
  const hsms = clusters.value.find(({ id }) => id === user.cluster)?.hsms ?? [];
  const describeCopy = (id: string) => {
    if (copies?.holding.includes(id)) return <Mark tone="yes">Held</Mark>;
    return copies?.lacking.includes(id) ? (
      <Mark tone="bad">No copy</Mark>
    ) : (
      <Mark tone="off">No answer</Mark>
    );
  };
  return (
    <Page title={printableName(String(key?.attributes['label'] || reference))} summary={list}>
      <ErrorNotice error={error} />
      {key && (
        <div class="columns">
          <Attributes described={key} />
          <div class="stack loose">
            <Panel title="Copies on HSMs" aside="As each HSM reports">
              <ul class="copies">
                {copies &&
                  hsms.map(({ id }) => (
                    <li key={id}>
                      <HsmName id={id} /> {describeCopy(id)}
                    </li>
                  ))}
              </ul>
            </Panel>
            <TryUserKey login={login} described={key} />
          </div>
        </div>
      )}
    </Page>
  );
}

function Attributes({ described }: { described: DescribedKey }) {
  const {
    'key-owners': owners,
    'shared-users': shared,
    'key-quorum-values': quorum,
  } = described['key-info'];
  const { 'use-key-quorum-value': toUse, 'manage-key-quorum-value': toManage } = quorum;
  const attributes = Object.entries(described.attributes);
  const named = (flag: boolean): string =>
    attributes.flatMap(([name, value]) => (value === flag ? [name] : [])).join(', ');
  const values = attributes.filter(([, value]) => typeof value !== 'boolean');
  return (
    <Panel title="Owners and attributes">
      <Details
        items={[
          ['Reference', <code>{described['key-reference']}</code>],
          ['Owner', listUsers(owners)],
          ['Shared with', listUsers(shared) || 'Nobody'],
          ['Approvals', `${toUse} to use it, ${toManage} to manage it`],
          ['True', named(true)],
          ['False', named(false)],
          ...values.map(([name, value]) => [name, <code>{value}</code>] as const),
        ]}
      />
    </Panel>
  );
}

/** For each key type, a mechanism and the options that `cloudhsm-cli` needs for it. */
const MECHANISMS: Readonly<Record<string, readonly [SignMechanism, string]>> = {
  rsa: [{ name: 'rsa-pkcs', hash: 'sha256' }, ' --hash-function sha256'],
  ec: [{ name: 'ecdsa', hash: 'sha256' }, ' --hash-function sha256'],
  ed25519: [{ name: 'ed25519' }, ''],
  'ml-dsa': [{ name: 'ml-dsa' }, ' --hash-function shake256 --data-type raw'],
};

function TryUserKey({
  login: { user, session },
  described,
}: {
  login: Login;
  described: DescribedKey;
}) {
  const { attributes, 'key-reference': key } = described;
  const [message, signature] = [useField('Hello, Keyspan'), useField()];
  const [outcome, setOutcome] = useState<{ readonly command: string; readonly valid: boolean }>();
  const [mechanism, flags] =
    MECHANISMS[String(attributes['curve'] === 'ed25519' ? 'ed25519' : attributes['key-type'])] ??
    [];
  if (!mechanism) return <OnlySigning />;
  const format = (verb: string, fields: Record<string, string>): string =>
    cloudhsmCli(
      user,
      `crypto ${verb} ${mechanism.name}${flags}` +
        formatOptions({ 'key-filter': `key-reference=${key}`, ...fields }),
    );
  const data = toBase64(message.value);
  const signed = { data, signature: signature.value.trim() };
  const using = { session, key, mechanism };
  const sign = defineAction(format('sign', { data }), 'KeySign', { ...using, data });
  const verify = defineAction(format('verify', signed), 'KeyVerify', { ...using, ...signed });
  return (
    <Panel title="Try it" aside={mechanism.name}>
      <TextField label="Message" {...message} />
      <TextArea label="Signature, in base64" rows={3} {...signature} />
      <FormButtons>
        {attributes['class'] === 'private-key' ? (
          <ActionButton
            class="primary"
            action={sign}
            onDone={(result) => signature.onInput(result.signature)}
          >
            Sign
          </ActionButton>
        ) : (
          <ActionButton
            class="primary"
            action={verify}
            onDone={({ valid }) => setOutcome({ command: verify.command, valid })}
          >
            Verify
          </ActionButton>
        )}
        <span role="status">
          {outcome?.command === verify.command && (
            <Mark tone={outcome.valid ? 'yes' : 'bad'}>
              {outcome.valid ? 'Valid' : 'Not valid'}
            </Mark>
          )}
        </span>
      </FormButtons>
    </Panel>
  );
}

const OnlySigning = () => (
  <Panel title="Try it">
    <p class="muted">
      Like CloudHSM's own command line, the console only signs and verifies. Use this key through
      PKCS #11.
    </p>
  </Panel>
);

import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { printableName } from '../../../core/text/printable-text.js';
import type { DescribedKey } from '../../../protocol/hsm/session-results.js';
import { ActionButton } from '../components/action-button.js';
import { Command } from '../components/command.js';
import { TextField } from '../components/fields.js';
import { Empty, ErrorNotice, Page } from '../components/layout.js';
import { List } from '../components/list.js';
import { ClusterNotFound } from '../components/not-found.js';
import { Mark } from '../components/status.js';
import type { Column } from '../components/table.js';
import { nameCluster } from '../state/cluster-name.js';
import { defineAction } from '../state/actions.js';
import { cloudhsmCli } from '../state/callers.js';
import { formatCount } from '../state/format.js';
import { clusters } from '../state/live.js';
import { useSettled } from '../state/query.js';
import { link, params, setParams } from '../state/route.js';
import { useUserKeys } from './user-key-query.js';
import { listUsers, UserKeyPage } from './user-key-page.js';
import { login, UserLogin, type Login } from './user-login.js';

const formatType = ({ attributes }: DescribedKey): string =>
  `${attributes['key-type']} ${attributes['class']}`;
const listOwners = (key: DescribedKey): string => listUsers(key['key-info']['key-owners']);
const listSharers = (key: DescribedKey): string => listUsers(key['key-info']['shared-users']);

const COLUMNS: readonly Column<DescribedKey>[] = [
  {
    title: 'Label',
    class: 'fill',
    value: ({ attributes }) => String(attributes['label'] ?? ''),
    cell: (key) => (
      <a href={link('keys', { view: 'users', key: key['key-reference'] })}>
        {printableName(String(key.attributes['label'] ?? '')) || '(no label)'}
      </a>
    ),
  },
  {
    title: 'Reference',
    class: 'mono muted wide',
    cell: (key) => key['key-reference'],
  },
  { title: 'Type', value: formatType, cell: formatType },
  { title: 'Owner', class: 'wide', value: listOwners, cell: listOwners },
  {
    title: 'Shared with',
    class: 'wide',
    value: listSharers,
    cell: (key) => listSharers(key) || '–',
  },
  {
    title: 'Coverage',
    value: (key) => key['key-info']['cluster-coverage'],
    cell: ({ 'key-info': { 'cluster-coverage': coverage } }) => (
      <Mark tone={coverage === 'full' ? 'yes' : 'warn'}>{coverage}</Mark>
    ),
  },
];

export function UserKeys({ tabs }: { tabs: ComponentChildren }) {
  const current = login.value;
  const { key, cluster } = params.value;
  if (cluster && !clusters.value.some(({ id }) => id === cluster))
    return <ClusterNotFound id={cluster} />;
  if (current && key !== undefined)
    return <UserKeyPage key={key} login={current} reference={key} />;
  return (
    <Page
      title="Keys"
      summary={
        current
          ? `Logged in to ${nameCluster(current.user.cluster)} as ${current.user.username}.`
          : 'The keys that applications create through PKCS #11 or cloudhsm-cli.'
      }
      actions={current && <LogOut login={current} />}
    >
      {tabs}
      {current ? <UserKeyList login={current} /> : <UserLogin />}
    </Page>
  );
}

const LogOut = ({ login: { session } }: { login: Login }) => (
  <ActionButton
    action={defineAction('unset CLOUDHSM_ROLE CLOUDHSM_PIN', 'UserLogout', { session })}
    onDone={() => (login.value = undefined)}
  >
    Log out
  </ActionButton>
);

function UserKeyList({ login: { user, session } }: { login: Login }) {
  const { search = '' } = params.value;
  const { keys, total = 0, error } = useUserKeys(session, useSettled(search));
  useEffect(() => {
    if (error?.code === 'HsmNotLoggedIn') login.value = undefined;
  }, [error]);
  const generate = cloudhsmCli(
    user,
    'key generate-symmetric aes --label first --key-length-bytes 32',
  );
  const isPartial = keys !== undefined && total > keys.length;
  return (
    <>
      {(isPartial || search) && (
        <div class="toolbar">
          <TextField
            label="Search on the HSMs"
            type="search"
            placeholder="A whole label or key reference"
            value={search}
            onInput={(text) => setParams({ search: text })}
          />
        </div>
      )}
      <ErrorNotice error={error} />
      {keys && (
        <List
          title={`Keys of ${user.username}`}
          noun="key"
          name="keys"
          sort="Label"
          aside={isPartial && `Only the first of ${formatCount(total)}:`}
          columns={COLUMNS}
          rows={keys}
          rowKey={(key) => key['key-reference']}
          searchText={(key) => key['key-reference']}
          empty={
            search ? (
              <Empty title="No key matches">
                The HSMs compare whole labels, in their exact case.
              </Empty>
            ) : (
              <Empty title="This user has no keys" action={<Command text={generate} />} />
            )
          }
        />
      )}
    </>
  );
}

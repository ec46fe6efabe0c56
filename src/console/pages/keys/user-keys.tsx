import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import type { DescribedKey } from '../../../protocol/hsm/session-results.js';
import type { KeyFilter } from '../../../protocol/hsm/session.js';
import { ActionButton } from '../components/action-button.js';
import { Command } from '../components/command.js';
import { TextField } from '../components/fields.js';
import { Empty, ErrorNotice, Page, Panel } from '../components/layout.js';
import { PAGE_ROWS, Pager, usePaging } from '../components/pager.js';
import { Mark } from '../components/status.js';
import { Table, type Column } from '../components/table.js';
import { defineAction } from '../state/actions.js';
import { cloudhsmCli } from '../state/callers.js';
import { plural } from '../state/format.js';
import { useQuery } from '../state/query.js';
import { link, params, setParams } from '../state/route.js';
import { listUsers, UserKeyPage } from './user-key-page.js';
import { login, UserLogin, type Login } from './user-login.js';

const COLUMNS: readonly Column<DescribedKey>[] = [
  {
    title: 'Label',
    class: 'fill',
    cell: (key) => (
      <a href={link('keys', { view: 'users', key: key['key-reference'] })}>
        {key.attributes['label'] || '(no label)'}
      </a>
    ),
  },
  { title: 'Reference', class: 'mono muted wide', cell: (key) => key['key-reference'] },
  { title: 'Type', cell: ({ attributes }) => `${attributes['key-type']} ${attributes['class']}` },
  { title: 'Owner', class: 'wide', cell: (key) => listUsers(key['key-info']['key-owners']) },
  {
    title: 'Shared with',
    class: 'wide',
    cell: (key) => listUsers(key['key-info']['shared-users']) || '–',
  },
  {
    title: 'Coverage',
    cell: ({ 'key-info': { 'cluster-coverage': coverage } }) => (
      <Mark tone={coverage === 'full' ? 'yes' : 'warn'}>{coverage}</Mark>
    ),
  },
];

export function UserKeys({ tabs }: { tabs: ComponentChildren }) {
  const current = login.value;
  const { key } = params.value;
  if (current && key !== undefined)
    return <UserKeyPage key={key} login={current} reference={key} />;
  return (
    <Page
      title="Keys"
      summary={
        current
          ? `Logged in to ${current.user.cluster} as ${current.user.username}.`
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

function toFilter(search: string): KeyFilter | undefined {
  if (/^0x[\da-f]{16}$/i.test(search)) return { reference: search.toLowerCase() };
  return search === '' ? undefined : { attributes: { label: search } };
}

function UserKeyList({ login: { user, session } }: { login: Login }) {
  const { search = '' } = params.value;
  const paging = usePaging(search);
  const page = { filter: toFilter(search), after: paging.after, limit: PAGE_ROWS };
  const { data, error } = useQuery('KeyFind', {
    session,
    ...page,
    verbose: true,
    availabilityCheck: false,
  });
  useEffect(() => {
    if (error?.code === 'HsmNotLoggedIn') login.value = undefined;
  }, [error]);
  const keys = data?.keys.filter((key) => 'key-info' in key) ?? [];
  const generate = cloudhsmCli(
    user,
    'key generate-symmetric aes --label first --key-length-bytes 32',
  );
  return (
    <>
      <div class="toolbar">
        <TextField
          label="Search"
          type="search"
          placeholder="A whole label or key reference"
          value={search}
          onInput={(text) => setParams({ search: text })}
        />
      </div>
      <ErrorNotice error={error} />
      {data && (
        <Panel
          title={`Keys of ${user.username}`}
          aside={<span role="status">{plural(data.total, 'key')}</span>}
          flush
        >
          {keys.length > 0 ? (
            <Table
              label="Keys of the user"
              columns={COLUMNS}
              rows={keys}
              rowKey={(key) => key['key-reference']}
            />
          ) : search ? (
            <Empty title="No key matches">
              The HSMs compare whole labels, in their exact case.
            </Empty>
          ) : (
            <Empty title="This user has no keys" action={<Command text={generate} />} />
          )}
          <Pager
            paging={paging}
            rows={keys.length}
            next={data.more ? keys.at(-1)?.['key-reference'] : undefined}
          />
        </Panel>
      )}
    </>
  );
}

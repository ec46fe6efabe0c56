import { Tabs } from '../components/layout.js';
import { link, params } from '../state/route.js';
import { KeyList } from './key-list.js';
import { KeyPage } from './key-page.js';
import { UserKeys } from './user-keys.js';

export function KeysPage() {
  const { key, view } = params.value;
  const isUsers = view === 'users';
  if (key !== undefined && !isUsers) return <KeyPage key={key} reference={key} />;
  const tabs = (
    <Tabs
      label="Kinds of keys"
      tabs={[
        ['KMS keys', link('keys'), !isUsers],
        ["HSM users' keys", link('keys', { view: 'users' }), isUsers],
      ]}
    />
  );
  return isUsers ? <UserKeys tabs={tabs} /> : <KeyList tabs={tabs} />;
}

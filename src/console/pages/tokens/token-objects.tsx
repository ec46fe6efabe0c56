import { useState } from 'preact/hooks';
import { printableName } from '../../../core/text/printable-text.js';
import type { TokenStatus } from '../../../protocol/keyspan/operator.js';
import type { TokenObject } from '../../../protocol/keyspan/token-object.js';
import { ActionButton, ActionForm } from '../components/action-button.js';
import { TextField, useField } from '../components/fields.js';
import { Details, Empty, ErrorNotice, Notice, Panel } from '../components/layout.js';
import { List } from '../components/list.js';
import type { Column } from '../components/table.js';
import { blameFields, type Action } from '../state/actions.js';
import { formatCount, plural } from '../state/format.js';
import { OBJECTS_MAX, showToken, useTokenContents, WRONG_PIN } from './token-contents.js';

/** Turns CKO_SECRET_KEY into "Secret key". */
const nameClass = (object: TokenObject): string =>
  object.class.replace(/^CKO_(.)(.*)/, (_, first: string, rest: string) => {
    return first + rest.toLowerCase().replaceAll('_', ' ');
  });

const nameType = ({ type = '', size = '' }: TokenObject): string =>
  `${type.replace(/^CKK_/, '')} ${size}`.trim();

const nameObject = ({ label }: TokenObject) =>
  printableName(label) || <span class="muted">No label</span>;

const listColumns = (
  opened: TokenObject | undefined,
  open: (object: TokenObject | undefined) => void,
): Column<TokenObject>[] => [
  {
    title: 'Label',
    class: 'fill',
    value: ({ label }) => label,
    cell: (object) =>
      object.attributes ? (
        <button
          type="button"
          class="disclosure object-label"
          aria-expanded={object === opened}
          onClick={() => open(object === opened ? undefined : object)}
        >
          <span>{nameObject(object)}</span>
        </button>
      ) : (
        nameObject(object)
      ),
  },
  { title: 'Class', value: nameClass, cell: nameClass },
  { title: 'Type', value: nameType, cell: nameType },
  { title: 'Id', class: 'wide mono', value: ({ id }) => id, cell: ({ id }) => id },
  {
    title: 'Visible',
    class: 'wide muted',
    cell: ({ isPrivate }) => (isPrivate ? 'After a login' : 'To everyone'),
  },
];

/** @param props.name the token's name in a command */
export function TokenObjects({ token, name }: { token: TokenStatus; name: string }) {
  const { contents, error, pin, isPinOutdated, acceptPin, reading, accept } = useTokenContents(
    token,
    name,
  );
  const [opened, setOpened] = useState<TokenObject>();
  const show = (given: string): Action => showToken(token, name, given);
  if (!contents) return <ErrorNotice error={error} />;
  const hidden = pin === undefined ? contents.token.objects - contents.total : 0;
  const refresh = (
    <ActionButton class="quiet" action={reading} onDone={accept}>
      Refresh
    </ActionButton>
  );
  return (
    <>
      {contents.total > OBJECTS_MAX && (
        <Notice tone="warn">
          Only {formatCount(OBJECTS_MAX)} of {plural(contents.total, 'object')} are listed.
        </Notice>
      )}
      <List
        title="Objects"
        noun="object"
        name="objects"
        sort="Label"
        columns={listColumns(opened, setOpened)}
        below={(object) => object === opened && <Attributes {...object} />}
        rows={contents.objects}
        rowKey={(object) => String(contents.objects.indexOf(object))}
        aside={refresh}
        empty={
          <Empty title={hidden > 0 ? 'No public objects' : 'No objects yet'}>
            Keys, certificates and data appear here if they have CKA_TOKEN set.
          </Empty>
        }
      />
      {hidden > 0 && isPinOutdated && (
        <Notice tone="warn">The token's PIN has changed. Enter the new one below.</Notice>
      )}
      {hidden > 0 && <Login hidden={hidden} show={show} onDone={acceptPin} />}
    </>
  );
}

function Attributes({ id, attributes = {} }: TokenObject) {
  const list = (value: boolean) => (
    <span class="row">
      {Object.keys(attributes)
        .filter((name) => attributes[name] === value)
        .map((name) => (
          <code key={name}>{name}</code>
        ))}
    </span>
  );
  return (
    <Details
      items={[
        ['CKA_ID', id && <code>{id}</code>],
        ['True', list(true)],
        ['False', list(false)],
      ]}
    />
  );
}

function Login(props: {
  hidden: number;
  show: (pin: string) => Action;
  onDone: (pin: string) => void;
}) {
  const pin = useField();
  return (
    <Panel
      title={plural(props.hidden, 'private object')}
      aside="The token shows them only after a login"
    >
      <ActionForm
        submit="Show private objects"
        action={blameFields(props.show(pin.value), { [WRONG_PIN]: ['User PIN'] })}
        onDone={() => props.onDone(pin.value)}
      >
        <div class="toolbar">
          <TextField label="User PIN" required type="password" {...pin} />
        </div>
      </ActionForm>
    </Panel>
  );
}

import { useEffect, useState } from 'preact/hooks';
import { printableName } from '../../../core/text/printable-text.js';
import type {
  TokenContents,
  TokenObject,
  TokenStatus,
} from '../../../protocol/keyspan/operator.js';
import { ActionButton, ActionForm } from '../components/action-button.js';
import { TextField, useField } from '../components/fields.js';
import { Empty, ErrorNotice, Notice, Panel } from '../components/layout.js';
import { List } from '../components/list.js';
import type { Column } from '../components/table.js';
import { defineAction, type Action } from '../state/actions.js';
import type { ApiError } from '../state/api.js';
import { formatCount, plural } from '../state/format.js';
import { clusters } from '../state/live.js';
import { sh } from '../../../core/text/shell-words.js';

const OBJECTS_MAX = 1_000;

/** Turns CKO_SECRET_KEY into "Secret key". */
const nameClass = (object: TokenObject): string =>
  object.class.replace(/^CKO_(.)(.*)/, (_, first: string, rest: string) => {
    return first + rest.toLowerCase().replaceAll('_', ' ');
  });

const nameType = ({ type = '', size = '' }: TokenObject): string =>
  `${type.replace(/^CKK_/, '')} ${size}`.trim();

const COLUMNS: readonly Column<TokenObject>[] = [
  {
    title: 'Label',
    class: 'fill',
    value: ({ label }) => label,
    cell: ({ label }) => printableName(label) || <span class="muted">No label</span>,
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

/**
 * Reading objects needs a session on the token, so they are not polled. They are read again when
 * their number or an HSM's state changes.
 * @param props.name the token's name in a command
 */
export function TokenObjects({ token, name }: { token: TokenStatus; name: string }) {
  // the PIN is kept only until the page is left
  const [pin, setPin] = useState<string>();
  const [{ contents, error }, setRead] = useState<{ contents?: TokenContents; error?: ApiError }>(
    {},
  );
  const show = (given: string | undefined): Action<TokenContents> =>
    defineAction(
      sh`keyspan token show ${name}` + (given === undefined ? '' : ' --pin "$PIN"'),
      'TokenShow',
      { serial: token.serial, pin: given, limit: OBJECTS_MAX },
    );
  useEffect(() => {
    let isCurrent = true;
    const read = show(pin)
      .run()
      .then(
        (found) => ({ contents: found }),
        (failure: ApiError) => ({ error: failure }),
      );
    void read.then((result) => isCurrent && setRead(result));
    return () => void (isCurrent = false);
  }, [token.objects, pin, clusters.value]);
  if (!contents) return <ErrorNotice error={error} />;
  const hidden = pin === undefined ? contents.token.objects - contents.total : 0;
  const refresh = (
    <ActionButton class="quiet" action={show(pin)} onDone={(found) => setRead({ contents: found })}>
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
        columns={COLUMNS}
        rows={contents.objects}
        rowKey={(object) => String(contents.objects.indexOf(object))}
        aside={refresh}
        empty={
          <Empty title={hidden > 0 ? 'No public objects' : 'No objects yet'}>
            Keys, certificates and data appear here if they have CKA_TOKEN set.
          </Empty>
        }
      />
      {hidden > 0 && <Login hidden={hidden} show={show} onDone={setPin} />}
    </>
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
        action={props.show(pin.value)}
        onDone={() => props.onDone(pin.value)}
      >
        <div class="toolbar">
          <TextField label="User PIN" required type="password" {...pin} />
        </div>
      </ActionForm>
    </Panel>
  );
}

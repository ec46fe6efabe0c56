import { shortenArn } from '../../../core/arn.js';
import { CONSOLE_LIMITS } from '../../../core/limits/console.js';
import { sh } from '../../../core/text/shell-words.js';
import type { DueItem } from '../../../protocol/console/api.js';
import { ActionButton, ActionForm } from '../components/action-button.js';
import { Choice, TextField, useField } from '../components/fields.js';
import { KeyName } from '../components/key-name.js';
import { Details, Empty, ErrorNotice, Page, Panel } from '../components/layout.js';
import { List } from '../components/list.js';
import type { Column } from '../components/table.js';
import { defineAction } from '../state/actions.js';
import { formatDateTime, formatDuration } from '../state/format.js';
import { frame, simulatedMs } from '../state/live.js';
import { useQuery } from '../state/query.js';

const UNIT_MS = { d: 86_400_000, h: 3_600_000, m: 60_000 } as const;
type Unit = keyof typeof UNIT_MS;

const advance = (count: number, unit: Unit) =>
  defineAction(sh`keyspan clock advance ${count}${unit}`, 'ClockAdvance', {
    byMs: count * UNIT_MS[unit],
  });

const LOSSES =
  'To keep a key, cancel its deletion first. To keep a backup, set NeverExpires on it. Keys, ' +
  'imported material and backups whose time runs out are destroyed, and a reset does not bring ' +
  'them back.';

const KINDS: Readonly<Record<DueItem['kind'], string>> = {
  rotation: 'Key is rotated',
  deletion: 'Key is destroyed',
  expiry: 'Imported material expires',
  backup: 'Daily backup',
  'cluster-step': 'Cluster changes state',
  'hsm-step': 'HSM changes state',
};

const COLUMNS: readonly Column<DueItem>[] = [
  {
    title: 'Due in',
    value: ({ atMs }) => atMs,
    cell: ({ atMs }) => (atMs > simulatedMs() ? formatDuration(atMs - simulatedMs()) : 'overdue'),
  },
  { title: 'Time (UTC)', class: 'muted wide', cell: ({ atMs }) => formatDateTime(atMs) },
  { title: 'Event', cell: ({ kind }) => KINDS[kind], value: ({ kind }) => KINDS[kind] },
  {
    title: 'Resource',
    class: 'fill',
    value: ({ resource, name }) => name ?? shortenArn(resource),
    cell: ({ resource, name }) =>
      resource.startsWith('arn:') ? (
        <KeyName arn={resource} aliases={name ? [name] : []} />
      ) : (
        <code>{resource}</code>
      ),
  },
  { title: 'Clock', class: 'end wide', cell: (item) => <AdvanceTo item={item} /> },
];

export function ClockPage() {
  const { data, error } = useQuery('DueList', {});
  return (
    <Page
      title="Clock"
      summary="Simulated time drives rotation, deletion, backups and the dates in policies."
    >
      <div class="columns">
        <Times />
        <Advance />
      </div>
      <ErrorNotice error={error} />
      {data && (
        <List
          title="Due next"
          noun="event"
          name="due"
          sort="Due in"
          aside={data.items.length === CONSOLE_LIMITS.console_due_max && 'Only the earliest:'}
          columns={COLUMNS}
          rows={data.items}
          rowKey={({ kind, resource }) => kind + resource}
          searchText={({ atMs, resource }) => `${formatDateTime(atMs)} ${resource}`}
          empty={
            <Empty title="Nothing is due">
              Schedule the deletion or the rotation of a key, and it appears here.
            </Empty>
          }
        />
      )}
    </Page>
  );
}

function Times() {
  const { atMs = 0, offsetMs = 0 } = frame.value ?? {};
  const offset = Math.round(offsetMs / 1_000) * 1_000;
  const reset = (
    <ActionButton
      action={defineAction('keyspan clock reset --force', 'ClockReset', { force: true })}
      blocked={offset === 0 && "The clock already has the machine's time."}
      confirm={[
        "Reset the clock to the machine's time?",
        offset < 0 ? LOSSES : 'Keys that were rotated or destroyed in the meantime stay so.',
      ]}
    >
      Reset
    </ActionButton>
  );
  return (
    <Panel title="Simulated time" aside={reset}>
      <p class="time">
        {formatDateTime(atMs + offsetMs)} <small>UTC</small>
      </p>
      <Details
        items={[
          [
            'In your time zone',
            new Date(atMs + offsetMs).toLocaleString('sv', {
              dateStyle: 'short',
              timeStyle: 'long',
            }),
          ],
          ["Machine's time", `${formatDateTime(atMs)} UTC`],
          [
            'Difference',
            offset === 0 ? 'None' : `${formatDuration(offset)} ${offset > 0 ? 'ahead' : 'behind'}`,
          ],
        ]}
      />
    </Panel>
  );
}

function Advance() {
  const [count, unit] = [useField('30'), useField('d')];
  const isValid = /^[1-9]\d*$/.test(count.value);
  return (
    <Panel title="Move it forward" aside="What becomes due happens at once">
      <p class="muted">{LOSSES}</p>
      <ActionForm
        submit="Advance the clock"
        action={advance(isValid ? Number(count.value) : 0, unit.value as Unit)}
        blocked={!isValid && 'Enter a whole number.'}
      >
        <div class="fields">
          <TextField label="Amount" {...count} />
          <Choice
            label="Unit"
            choices={[
              ['d', 'days'],
              ['h', 'hours'],
              ['m', 'minutes'],
            ]}
            {...unit}
          />
        </div>
      </ActionForm>
    </Panel>
  );
}

function AdvanceTo({ item: { atMs, kind, name, resource } }: { item: DueItem }) {
  const minutes = Math.max(1, Math.ceil((atMs - simulatedMs()) / UNIT_MS.m));
  const consequence = `Everything that is due until then happens at once. ${LOSSES}`;
  return (
    <ActionButton
      class="quiet"
      label={`Advance to this: ${KINDS[kind]}, ${name ?? resource}`}
      action={advance(minutes, 'm')}
      confirm={[`Advance the clock to ${formatDateTime(atMs)} UTC?`, consequence]}
    >
      Advance to this
    </ActionButton>
  );
}

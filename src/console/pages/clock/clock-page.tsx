import { useEffect } from 'preact/hooks';
import { parseArn, shortenArn } from '../../../core/arn.js';
import { CONSOLE_LIMITS } from '../../../core/limits/console.js';
import { KMS_LIMITS } from '../../../core/limits/kms.js';
import type { DueItem } from '../../../protocol/console/api.js';
import { ActionButton, ActionForm } from '../components/action-button.js';
import { Choice, TextField, useField } from '../components/fields.js';
import { KeyName } from '../components/key-name.js';
import { Details, Empty, ErrorNotice, Page, Panel } from '../components/layout.js';
import { List } from '../components/list.js';
import type { Column } from '../components/table.js';
import { formatCount, formatDateTime, formatDuration } from '../state/format.js';
import { frame } from '../state/live.js';
import { useQuery } from '../state/query.js';
import { link } from '../state/route.js';
import { advance, lastEffects, reset, UNIT_MS, type Unit } from './clock-moves.js';
import { LossesBehind } from './losses.js';

const UNIT_NAMES: Readonly<Record<Unit, string>> = { d: 'days', h: 'hours', m: 'minutes' };

const KINDS: Readonly<Record<DueItem['kind'], string>> = {
  rotation: 'Key is rotated',
  deletion: 'Key is destroyed',
  expiry: 'Imported material expires',
  backup: 'Daily backup',
  'backup-expiry': 'Backup expires',
  'backup-purge': 'Deleted backup is purged',
  'cluster-step': 'Cluster changes state',
  'hsm-step': 'HSM changes state',
};

const listColumns = (nowMs: number): Column<DueItem>[] => [
  {
    title: 'Due in',
    value: ({ atMs }) => atMs,
    cell: ({ atMs }) => (atMs > nowMs ? formatDuration(atMs - nowMs) : 'overdue'),
  },
  { title: 'Time (UTC)', class: 'muted wide', cell: ({ atMs }) => formatDateTime(atMs) },
  { title: 'Event', cell: ({ kind }) => KINDS[kind], value: ({ kind }) => KINDS[kind] },
  {
    title: 'Resource',
    class: 'fill',
    value: ({ resource, name }) => name ?? shortenArn(resource),
    cell: (item) => <Resource item={item} />,
  },
  { title: 'Region', class: 'muted wide', cell: ({ resource }) => parseArn(resource)?.region },
  { title: 'Clock', class: 'end wide', cell: (item) => <AdvanceTo item={item} nowMs={nowMs} /> },
];

function Resource({ item: { kind, resource, name } }: { item: DueItem }) {
  if (resource.startsWith('arn:')) return <KeyName arn={resource} aliases={name ? [name] : []} />;
  if (kind !== 'backup-expiry' && kind !== 'backup-purge') return <code>{resource}</code>;
  return (
    <a class="mono" href={link('backups', { id: resource })}>
      {resource}
    </a>
  );
}

export function ClockPage() {
  const { data, error } = useQuery('DueList', {});
  useEffect(() => () => void (lastEffects.value = undefined), []);
  return (
    <Page
      title="Clock"
      summary="Simulated time drives rotation, deletion, backups and the dates in policies."
    >
      <div class="columns">
        <Times />
        <Advance />
      </div>
      {lastEffects.value && <LossesBehind effects={lastEffects.value} />}
      <ErrorNotice error={error} />
      {data && (
        <List
          title="Due next"
          noun="event"
          name="due"
          sort="Due in"
          aside={data.items.length === CONSOLE_LIMITS.console_due_max && 'Only the earliest:'}
          columns={listColumns(data.nowMs)}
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
  const button = (
    <ActionButton
      {...reset(offsetMs)}
      blocked={offset === 0 && "The clock already has the machine's time."}
    >
      Reset
    </ActionButton>
  );
  return (
    <Panel title="Simulated time" aside={button}>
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

function checkAmount(text: string, unit: Unit): string | false {
  if (text === '') return false;
  if (!/^[1-9]\d*$/.test(text)) return 'The amount is a whole number, from 1 up.';
  const aheadMs = Math.max(0, frame.peek()?.offsetMs ?? 0);
  const max = Math.floor((KMS_LIMITS.simulated_offset_max_ms - aheadMs) / UNIT_MS[unit]);
  return (
    Number(text) > max &&
    `The clock can be 50 years ahead, so enter at most ${formatCount(max)} ${UNIT_NAMES[unit]}.`
  );
}

function Advance() {
  const [amount, unitField] = [useField('30'), useField('d')];
  const unit = unitField.value as Unit;
  const problem = checkAmount(amount.value.trim(), unit);
  const count = problem ? 0 : Number(amount.value);
  return (
    <Panel title="Move it forward" aside="What becomes due happens at once">
      <p class="muted">
        Keys, imported material and backups whose time runs out are destroyed. If there are any, you
        see them first, and can cancel.
      </p>
      <ActionForm
        submit="Advance the clock"
        {...advance(count, unit, `Advance the clock by ${formatDuration(count * UNIT_MS[unit])}`)}
        blocked={count === 0 && !problem && 'Enter an amount.'}
      >
        <div class="fields">
          <TextField label="Amount" problem={problem} {...amount} />
          <Choice label="Unit" choices={Object.entries(UNIT_NAMES)} {...unitField} />
        </div>
      </ActionForm>
    </Panel>
  );
}

function AdvanceTo({ item, nowMs }: { item: DueItem; nowMs: number }) {
  const { atMs, kind, name, resource } = item;
  const minutes = Math.max(1, Math.ceil((atMs - nowMs) / UNIT_MS.m));
  const target = formatDateTime(nowMs + minutes * UNIT_MS.m);
  return (
    <ActionButton
      class="quiet"
      label={`Advance to this: ${KINDS[kind]}, ${name ?? resource}`}
      {...advance(minutes, 'm', `Advance the clock to ${target} UTC`)}
    >
      Advance to this
    </ActionButton>
  );
}

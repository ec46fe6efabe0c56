// What a move of the clock destroys, before and after it.
import { useLayoutEffect, useRef } from 'preact/hooks';
import {
  listLosses,
  type ClockEffects,
  type ClockLosses,
  type NamedBackup,
  type NamedKmsKey,
} from '../../../protocol/clock-status.js';
import { lastPart, parseArn } from '../../../core/arn.js';
import { capitalize } from '../../../core/text/capitalize.js';
import { printableName } from '../../../core/text/printable-text.js';
import { Notice } from '../components/layout.js';
import { formatDateTime, plural } from '../state/format.js';

function nameKey({ arn, aliases }: NamedKmsKey) {
  // the regions of a multi-Region key share its id
  const place = `${lastPart(arn)} in ${parseArn(arn)?.region}`;
  const names = aliases.map(printableName).join(', ');
  return <li key={arn}>{names ? `${names} (${place})` : place}</li>;
}

const nameBackup = ({ id, cluster, created }: NamedBackup) => (
  <li key={id}>
    <span>{id}</span> of {cluster}, {formatDateTime(created)} UTC
  </li>
);

const groupLosses = ({ keys = [], materials = [], backupDetails = [] }: Partial<ClockLosses>) =>
  [
    { title: plural(keys.length, 'key'), items: keys.map(nameKey) },
    {
      title: `the imported material of ${plural(materials.length, 'key')}`,
      items: materials.map(nameKey),
    },
    { title: plural(backupDetails.length, 'backup'), items: backupDetails.map(nameBackup) },
  ].filter(({ items }) => items.length > 0);

/** The totals come before a list, because its end may be out of sight. */
export const countLosses = (losses: Partial<ClockLosses>): string =>
  new Intl.ListFormat('en-GB').format(groupLosses(losses).map(({ title }) => title));

function LossList({ losses }: { losses: Partial<ClockLosses> }) {
  return (
    // it may scroll, so the keyboard must be able to reach it
    <div class="losses" tabIndex={0} role="group" aria-label="Losses">
      {groupLosses(losses).map(({ title, items }) => (
        <div key={title}>
          <strong>{capitalize(title)}</strong>
          <ul class="mono">{items}</ul>
        </div>
      ))}
    </div>
  );
}

/** What is destroyed later, unless someone prevents it. */
const Endangered = ({ effects: { postponed, overdueBackups } }: { effects: ClockEffects }) => (
  <>
    {postponed && (
      <p>
        The store is an old copy, so these are only unusable. Adopting it destroys{' '}
        {countLosses(postponed)}:
      </p>
    )}
    {postponed && <LossList losses={postponed} />}
    {overdueBackups && (
      <p>
        After the move, these backups are past their retention, and stay only while they are needed.
        A cluster's latest backup is deleted as soon as an HSM takes a new one:
      </p>
    )}
    {overdueBackups && <LossList losses={{ backupDetails: overdueBackups }} />}
  </>
);

export const LossesAhead = ({ effects }: { effects: ClockEffects }) => (
  <>
    <p>To keep a key, cancel its deletion first. To keep a backup, use the button on its page.</p>
    {effects.destroyed && <p>This destroys the following, and a reset does not bring them back:</p>}
    {effects.destroyed && <LossList losses={effects.destroyed} />}
    <Endangered effects={effects} />
  </>
);

export function LossesBehind({ effects }: { effects: ClockEffects }) {
  const { destroyed } = effects;
  const outcome = destroyed
    ? `That has destroyed ${countLosses(destroyed)}:`
    : 'Nothing was destroyed.';
  const notice = useRef<HTMLDivElement>(null);
  // the button may have been far down the list
  useLayoutEffect(() => void notice.current?.scrollIntoView({ block: 'nearest' }), []);
  return (
    <div ref={notice} class="clock-outcome">
      <Notice tone={listLosses(effects).length > 0 ? 'warn' : 'ok'} role="status">
        <p>The clock was moved. {outcome}</p>
        {destroyed && <LossList losses={destroyed} />}
        <Endangered effects={effects} />
      </Notice>
    </div>
  );
}

// What a move of the clock destroys, before and after it.
import { useLayoutEffect, useRef } from 'preact/hooks';
import type { ClockEffects, ClockLosses } from '../../../protocol/keyspan/operator.js';
import { printableName } from '../../../core/text/printable-text.js';
import { Notice } from '../components/layout.js';
import { plural } from '../state/format.js';

type Key = ClockLosses['keys'][number];

/** Identifies each loss. A key can lose its material first, and be destroyed later. */
export const listLosses = ({ destroyed, postponed }: ClockEffects): string[] => [
  ...[destroyed, postponed].flatMap((losses) => [
    ...(losses?.keys ?? []).map(({ arn }) => `key ${arn}`),
    ...(losses?.materials ?? []).map(({ arn }) => `material ${arn}`),
  ]),
  ...(destroyed?.backups ?? []),
];

function nameKey({ arn, aliases }: Key): string {
  const id = arn.slice(arn.lastIndexOf('/') + 1);
  return aliases.length > 0 ? `${aliases.map(printableName).join(', ')} (${id})` : id;
}

function LossList({ losses }: { losses: Omit<ClockLosses, 'backups'> & Partial<ClockLosses> }) {
  const { keys, materials, backups = [] } = losses;
  const groups = [
    { title: plural(keys.length, 'key'), names: keys.map(nameKey) },
    {
      title: `The imported material of ${plural(materials.length, 'key')}`,
      names: materials.map(nameKey),
    },
    { title: plural(backups.length, 'backup'), names: backups },
  ].filter(({ names }) => names.length > 0);
  return (
    // it may scroll, so the keyboard must be able to reach it
    <div class="losses" tabIndex={0} role="group" aria-label="Losses">
      {groups.map(({ title, names }) => (
        <div key={title}>
          <strong>{title}</strong>
          <ul class="mono">
            {names.map((name) => (
              <li key={name}>{name}</li>
            ))}
          </ul>
        </div>
      ))}
    </div>
  );
}

const Postponed = ({ losses }: { losses: ClockEffects['postponed'] }) =>
  losses ? (
    <>
      <p>The store is an old copy, so these are only unusable. Adopting it destroys them:</p>
      <LossList losses={losses} />
    </>
  ) : null;

export const LossesAhead = ({ effects: { destroyed, postponed } }: { effects: ClockEffects }) => (
  <>
    <p>To keep a key, cancel its deletion first. To keep a backup, use the button on its page.</p>
    {destroyed && <p>This destroys the following, and a reset does not bring them back:</p>}
    {destroyed && <LossList losses={destroyed} />}
    <Postponed losses={postponed} />
  </>
);

export function LossesBehind({ effects: { destroyed, postponed } }: { effects: ClockEffects }) {
  const notice = useRef<HTMLDivElement>(null);
  // the button may have been far down the list
  useLayoutEffect(() => void notice.current?.scrollIntoView({ block: 'nearest' }), []);
  return (
    <div ref={notice} class="clock-outcome">
      <Notice tone={(destroyed ?? postponed) ? 'warn' : 'ok'} role="status">
        <p>The clock was moved. {destroyed ? 'That has destroyed:' : 'Nothing was destroyed.'}</p>
        {destroyed && <LossList losses={destroyed} />}
        <Postponed losses={postponed} />
      </Notice>
    </div>
  );
}

import type { ComponentChildren } from 'preact';

export type Tone = 'ok' | 'busy' | 'warn' | 'paused' | 'bad' | 'off' | 'yes';

/** Each tone has a shape of its own, so that no state is told by colour alone. */
const SHAPES: Readonly<Record<Tone, string>> = {
  ok: 'M9 6a3 3 0 1 1-6 0a3 3 0 0 1 6 0z',
  busy: 'M10 6a4 4 0 1 1-4-4',
  warn: 'M6 2.5L10 9.5H2z',
  paused: 'M4 2.5v7M8 2.5v7',
  bad: 'M3 3l6 6M9 3l-6 6',
  off: 'M2.5 6h7',
  yes: 'M2.2 6.5l2.6 2.5L9.8 3.2',
};

export const Shape = ({ tone }: { tone: Tone }) => (
  <svg class={`shape ${tone}`} viewBox="0 0 12 12" aria-hidden="true">
    <path d={SHAPES[tone]} />
  </svg>
);

/** The states of HSMs, clusters, keys and key stores. All others are transitions. */
const TONES: readonly (readonly [Tone, RegExp])[] = [
  ['ok', /^(ACTIVE|READY|CONNECTED|Enabled)$/],
  ['bad', /^(KILLED|FAILED|OFFLINE|UNAVAILABLE|Unavailable)$/],
  ['warn', /^(DEGRADED|HUNG|UNINITIALIZED|INITIALIZED|PENDING_DELETION|Pending\w+)$/],
  ['paused', /^PAUSED$/],
  ['off', /^(STOPPED|REMOVED|DELETED|DISCONNECTED|Disabled)$/],
];

export const findTone = (state: string): Tone =>
  TONES.find(([, states]) => states.test(state))?.[0] ?? 'busy';

/**
 * A state, spelled as the APIs and the command line spell it.
 * @param props.isBroken KMS reports `Enabled` and `CONNECTED` even for what does not work
 */
export function Status({ state, isBroken = false }: { state: string; isBroken?: boolean }) {
  const tone = findTone(state);
  return <Mark tone={isBroken && tone === 'ok' ? 'bad' : tone}>{state}</Mark>;
}

export const Mark = ({ tone, children }: { tone: Tone; children: ComponentChildren }) => (
  <span class={`mark ${tone}`}>
    <Shape tone={tone} />
    <span>{children}</span>
  </span>
);

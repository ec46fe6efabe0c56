export const formatCount = (count: number): string => count.toLocaleString('en-US');

export const plural = (count: number, noun: string): string =>
  `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;

/** Shows about three significant digits. */
export function formatMs(ms: number): string {
  if (ms >= 1_000) return `${(ms / 1_000).toFixed(2)} s`;
  return `${ms.toFixed(ms < 10 ? 2 : ms < 100 ? 1 : 0)} ms`;
}

type Moment = number | string;

/** All times are in UTC, as in the audit log and on the command line. */
const toIso = (at: Moment): string => new Date(at).toISOString();
export const formatDate = (at: Moment): string => toIso(at).split('T')[0] ?? '';
export const formatTime = (at: Moment): string => toIso(at).slice(-13, -5);
export const formatDateTime = (at: Moment): string => `${formatDate(at)} ${formatTime(at)}`;

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['m', 60_000],
  ['s', 1_000],
] as const;

/** Shows a duration in its two largest units: `3d 4h`. */
export function formatDuration(ms: number): string {
  const length = Math.abs(ms);
  const counts = UNITS.map(([, size], at) =>
    Math.floor((length % (UNITS[at - 1]?.[1] ?? Infinity)) / size),
  );
  const first = counts.findIndex((count) => count > 0);
  const parts = counts.map((count, at) => (count > 0 ? `${count}${UNITS[at]?.[0]}` : ''));
  return first < 0
    ? '0s'
    : parts
        .slice(first, first + 2)
        .join(' ')
        .trim();
}

export const toBase64 = (text: string): string =>
  btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCodePoint(byte)).join(''));

/** Parses lines of `name=value`. Nothing is trimmed. A line without `=` has an empty value. */
export const parsePairs = (text: string): [name: string, value: string][] =>
  text
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map((line) => {
      const [name = '', ...value] = line.split('=');
      return [name, value.join('=')];
    });

/** Indents a policy that was saved as one line. Any other keeps its author's layout. */
export const indentPolicy = (policy: string): string =>
  policy.trim().includes('\n') ? policy : JSON.stringify(JSON.parse(policy), null, 2);

import { HISTORY_MS, rateHistory } from '../state/live.js';

/** Readings that are further apart are not connected, so that a gap shows as a gap. */
const GAP_MS = 3_000;
/** The least value at the top edge, so that a stray request does not look like a peak. */
const SCALE_MIN = 10;

/** The last minute of a rate. Its current value is always shown as text beside it. */
export function Sparkline({ series }: { series: string }) {
  const readings = rateHistory.value.filter(({ rates }) => series in rates);
  const nowMs = readings.at(-1)?.atMs ?? 0;
  const top = 1.15 * Math.max(SCALE_MIN, ...readings.map(({ rates }) => rates[series] ?? 0));
  let [line, area] = ['', ''];
  for (const [at, { atMs, rates }] of readings.entries()) {
    const x = (100 - (100 * (nowMs - atMs)) / HISTORY_MS).toFixed(1);
    const point = `${x} ${(20 - (20 * (rates[series] ?? 0)) / top).toFixed(1)}`;
    const isStart = atMs - (readings[at - 1]?.atMs ?? 0) > GAP_MS;
    line += `${isStart ? 'M' : 'L'}${point}`;
    area += isStart ? `${at > 0 ? 'V20' : ''}M${x} 20L${point}` : `L${point}`;
  }
  return (
    <svg class="sparkline" viewBox="0 0 100 20" preserveAspectRatio="none" aria-hidden="true">
      <path class="area" d={area && `${area}V20`} />
      <path class="line" d={line} />
    </svg>
  );
}

// Summarizes the rounds of a benchmark. Each round also measures the reference.

export const median = (samples) => [...samples].sort((a, b) => a - b)[samples.length >> 1];

/** The round whose ratio is the median. */
export function middle(name, unit, rounds) {
  const ratio = median(rounds.map((one) => one.ratio));
  return { name, unit, ...rounds.find((one) => one.ratio === ratio) };
}

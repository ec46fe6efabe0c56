import { relative } from 'node:path';

/** Our words for StrykerJS's states. Unlike its score, ours counts no timeout as a kill. */
const OUTCOMES = {
  Killed: 'killed',
  Survived: 'survived',
  NoCoverage: 'not covered',
  Timeout: 'timed out',
  RuntimeError: 'crashed',
};

const collator = new Intl.Collator('en', { numeric: true });
const byPlace = (a, b) => collator.compare(a, b);

function formatMutant({ fileName, location: { start }, status, replacement }) {
  const place = `${relative('.', fileName)}:${start.line}:${start.column}`;
  return `${place}: ${OUTCOMES[status]}: ${replacement.replaceAll(/\s+/g, ' ')}`;
}

function formatCounts(mutants) {
  const count = (wanted) => mutants.filter(({ status }) => status === wanted).length;
  const share = Math.floor((100 * count('Killed')) / mutants.length);
  const counts = Object.entries(OUTCOMES)
    .filter(([status]) => count(status) > 0)
    .map(([status, words]) => `${count(status)} ${words}`);
  return `${share} % of ${mutants.length} mutants: ${counts.join(', ')}`;
}

/** Lists the mutants that were not killed, then each file's counts, then the total. */
export function formatReport(results) {
  const mutants = results.filter(({ status }) => status !== 'Ignored');
  const remaining = mutants
    .filter(({ status }) => status !== 'Killed')
    .map(formatMutant)
    .sort(byPlace);
  const files = [...new Set(mutants.map(({ fileName }) => fileName))].sort(byPlace).map((file) => {
    const own = mutants.filter(({ fileName }) => fileName === file);
    return `${relative('.', file)}: ${formatCounts(own)}`;
  });
  return [...remaining, '', ...files, formatCounts(mutants), ''].join('\n');
}

// Says why a check or a report does not exit with 0.
import { EXIT } from '../../terminal/output.js';
import { explainExitCode } from '../finding-text.js';
import type { RunFailure } from '../runner/single-run.js';
import { countRules, findObstacle, hasFailingWaste, type Verdict } from './verdict.js';

/** Lists why a verdict is no pass, in clauses that can follow "because". */
export function listCauses(verdict: Verdict): string[] {
  const { fresh, hasBaseline } = verdict;
  const causes: string[] = [];
  if (fresh.length > 0) {
    const findings = `the check has ${countRules(fresh, 'finding')}`;
    causes.push(hasBaseline ? `${findings} that the baseline does not accept` : findings);
  }
  if (hasFailingWaste(verdict)) {
    const habits = `--fail-on-waste found ${countRules(verdict.freshWaste, 'wasteful habit')}`;
    causes.push(hasBaseline ? `${habits} that the baseline does not accept` : habits);
  }
  const obstacle = findObstacle(verdict);
  if (obstacle) causes.push(obstacle.cause);
  return causes;
}

/** The failure of the run takes precedence over the check's own causes. */
export function explainEnding(causes: readonly string[], failure?: RunFailure): string[] {
  if (!failure) return causes.length > 0 ? [explainExitCode(EXIT.failed, causes)] : [];
  const explanation = explainExitCode(failure.code, [failure.cause]);
  if (causes.length === 0) return [explanation];
  return [explanation, `In addition, ${causes.join(', and ')}.`];
}

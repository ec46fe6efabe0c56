// What `xks check` prints while it runs, and at its end.
import { note, print, printJson } from '../../terminal/output.js';
import { CLAUSES, LATENCY, type ProxyReport } from '../../verdicts/xks-check/examination.js';
import type { Finding, UntestedClause } from '../../verdicts/xks-check/judge.js';
import { LOAD_CLAUSES } from '../../verdicts/xks-check/load-answers.js';
import {
  explainFailure,
  formatEnd,
  formatResult,
  formatSummary,
  listFindings,
} from '../../verdicts/xks-check/report-text.js';

export class CheckOutput {
  readonly #format: 'json' | 'list' | 'summary';
  /** the clauses whose lines wait for the end of the load */
  readonly #postponed = new Set([LATENCY.id]);
  #ended = 0;

  constructor({ json, all }: { readonly json?: boolean | undefined; readonly all?: boolean }) {
    if (json) this.#format = 'json';
    else this.#format = all || !process.stdout.isTTY ? 'list' : 'summary';
  }

  showProgress(): void {
    const { id } = CLAUSES[this.#ended] ?? LATENCY;
    this.#replaceLine(`Checking clause ${this.#ended + 1} of ${CLAUSES.length + 1}, ${id} …`);
  }

  clearProgress(): void {
    this.#replaceLine('');
  }

  addResult(result: Finding | UntestedClause): void {
    this.#ended += 1;
    const mayStillFail = LOAD_CLAUSES.has(result.id) && 'passed' in result && result.passed;
    if (this.#format !== 'list') this.showProgress();
    else if (mayStillFail) this.#postponed.add(result.id);
    else print(formatResult(result));
  }

  finish(report: ProxyReport): void {
    if (this.#format === 'summary') return print(formatSummary(report));
    if (this.#format === 'list') {
      const results = [...listFindings(report), ...report.untested];
      const rest = results.filter(({ id }) => this.#postponed.has(id));
      return print([...rest.map(formatResult), '', formatEnd(report)].join('\n'));
    }
    printJson(report);
    const explanation = explainFailure(report);
    if (explanation !== undefined) note(explanation);
  }

  #replaceLine(text: string): void {
    if (this.#format === 'summary' && process.stderr.isTTY)
      process.stderr.write(`\r\u001b[K${text}`);
  }
}

import { join } from 'node:path';
import { existsSync } from 'node:fs';
import { KeyspanError } from '../../core/errors.js';
import { isClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { findHome } from '../../home/find-home.js';
import { readInputFile } from '../../core/text/input-file.js';
import { readCertificatesPem } from '../../core/text/input-keys.js';
import { line } from '../../core/text/printable-text.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import { isUnchecked } from '../../protocol/review-terms.js';
import { anything, list, oneOf, open, optional, text } from '../../protocol/schema.js';
import { reviewCluster, type ReviewPlan } from '../../verdicts/review/review.js';
import type { NamedCertificates } from '../../verdicts/review/case.js';
import { writeOutputFile, requireDistinct } from '../../terminal/file-target.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { EXIT, printResult } from '../../terminal/output.js';
import { formatCommands } from './collecting-script.js';
import { listInputs, readFolder, saveFolder } from './review-evidence.js';
import { formatJunit, formatReview } from '../../verdicts/review-report.js';
import {
  addTextToJobSummary,
  clearReports,
  keepNotes,
  readReport,
  writeReport,
} from '../../verdicts/runner/report-file.js';
import { findUsual } from './cluster-show.js';
import { findNamedCluster } from './named-cluster.js';

type Words = 'target' | 'cluster' | 'save' | 'at' | 'report' | 'junit' | 'baseline';

interface ReviewOptions extends SharedOptions, NamedCertificates, Partial<Record<Words, string>> {
  readonly production?: boolean;
  readonly strict?: boolean;
  readonly all?: boolean;
  readonly steps?: boolean;
  readonly commands?: boolean;
}

const baselineFile = open({
  version: oneOf(1),
  cluster: text({ max: 64 }),
  findings: list(open({ subject: text({ max: 2_048 }), note: optional(anything) }), {
    max: 100_000,
  }),
});

function refuse(message: string): never {
  throw new KeyspanError('KeyspanUsage', message);
}

/** The exit code is 1 for a fault or a missing input, and with `--production` also for advice. */
export async function review(options: ReviewOptions): Promise<number> {
  const { target = options.cluster, report, junit, baseline, production, at } = options;
  if (options.commands) {
    if (target === undefined || !isClusterId(target))
      refuse('--commands needs the id of a cluster.');
    return printResult(options, { script: formatCommands(target) }, formatCommands(target));
  }
  const { awsRoot, manufacturerRoot, signedCert, trustAnchor } = options;
  const folder = options.save ?? target;
  const evidence =
    folder !== undefined && (report ?? junit) !== undefined ? listInputs(folder) : [];
  clearReports(options, [awsRoot, manufacturerRoot, signedCert, trustAnchor, ...evidence]);
  const known = baseline === undefined ? undefined : readReport(baseline, baselineFile, 'review');
  const accepted = new Set(known?.findings.map(({ subject }) => subject));
  const certificates = readCertificates(options);
  const atMs = at === undefined ? undefined : Date.parse(at);
  const { home, ...gathered } = await gather(options, target);
  const reviewed = await reviewCluster({
    ...gathered,
    atMs,
    nowMs: Date.now(),
    production,
    strict: options.strict,
    certificates,
    accepted,
  });
  const findings = keepNotes(reviewed.findings, known?.findings ?? [], [
    (saved, finding) => saved.subject === finding.subject,
  ]);
  const result = { ...reviewed, findings };
  const isPiped = !process.stdout.isTTY;
  const formatted = formatReview(result, { all: options.all, steps: options.steps, home, isPiped });
  printResult(options, result, formatted);
  addTextToJobSummary('Cluster review', formatted);
  if (junit !== undefined) writeOutputFile(junit, formatJunit(result));
  const isComplete = !result.rules.some(isUnchecked);
  if (report !== undefined) writeReport(report, result, { isComplete });
  return result.passed ? EXIT.ok : EXIT.failed;
}

interface Evidence extends Pick<ReviewPlan, 'files' | 'cluster'> {
  /** the installation that the files are from; absent if they are from a folder */
  readonly home?: string;
}

async function gather(
  { home: given, cluster: chosen, save, report, junit }: ReviewOptions,
  target: string | undefined,
): Promise<Evidence> {
  // a folder may be named after its cluster, and is then meant unless it is being saved
  if (target !== undefined && (!isClusterId(target) || (existsSync(target) && !save))) {
    if (save !== undefined)
      refuse(line`--save needs a cluster, and ${target} is not the id of one.`);
    return { files: readFolder(target), cluster: chosen };
  }
  const named = findNamedCluster({ id: target, cluster: chosen });
  const home = findHome(given);
  const cluster = named ?? findUsual(await callOperator(home, 'Status')).id;
  const { files } = await callLongRunning(home, 'ClusterEvidence', { cluster });
  if (save !== undefined) {
    saveFolder(save, files);
    requireDistinct(
      [report, junit],
      files.map(({ name }) => join(save, name)),
    );
  }
  return { files, cluster, home: home.root };
}

function readCertificates(options: NamedCertificates): NamedCertificates {
  const entries = (['awsRoot', 'manufacturerRoot', 'signedCert', 'trustAnchor'] as const).flatMap(
    (name) => {
      const [path, max] = [options[name], LIMITS.certificate_file_max_bytes];
      if (path === undefined) return [];
      // InitializeCluster gets the other two as they are, and accepts only PEM
      const pem = name.endsWith('Root')
        ? readInputFile(path, max, readCertificatesPem)
        : readInputFile(path, max);
      return [[name, pem] as const];
    },
  );
  return Object.fromEntries(entries);
}

import { monotonic } from '../../core/clock.js';
import { pause } from '../../core/deadline.js';
import { findHome } from '../../home/find-home.js';
import { callOperator, fetchMetrics } from '../../installation/operator-client.js';
import { findCluster } from '../../installation/cluster-selection.js';
import type { Command } from '../command.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { clusterOption } from '../shared-options.js';
import { EXIT, print } from '../../terminal/output.js';
import { Screen } from '../../terminal/screen.js';
import { readMetrics } from './metrics-text.js';
import { computeFrame, frameText, type Frame, type Observation } from './top-frame.js';

const INTERVAL_MS = 1_000;

export function define(program: Command): void {
  program
    .add('top', 'show HSMs, rates and latencies live; q quits')
    .addOption(clusterOption())
    .option(
      '--once',
      'print the figures once and exit (the default if the output is not a terminal)',
    )
    .handle(top);
}

/** Shows a live view of the cluster: a screen or a line of JSON every second, or a single frame. */
async function top(options: ClusterOptions & { readonly once?: boolean }): Promise<number> {
  if (options.json) {
    for await (const frame of frames(options, new AbortController().signal)) {
      print(JSON.stringify(frame));
      if (options.once) break;
    }
  } else if (options.once || !process.stdout.isTTY) {
    for await (const frame of frames(options, new AbortController().signal)) {
      print(frameText(frame));
      break;
    }
  } else {
    await watch(options);
  }
  return EXIT.ok;
}

async function watch(options: ClusterOptions): Promise<void> {
  const { stdin, stdout } = process;
  using screen = new Screen(stdout, stdin.isTTY ? stdin : undefined);
  screen.draw('…');
  for await (const frame of frames(options, screen.ended)) {
    screen.draw(`${frameText(frame)}\n\nq quits`);
  }
}

/**
 * Yields one frame per interval until the signal aborts.
 * @throws the same errors as `callOperator` if the daemon is gone
 */
async function* frames(options: ClusterOptions, signal: AbortSignal): AsyncGenerator<Frame> {
  let before = await observe(options);
  for (;;) {
    await pause(INTERVAL_MS, signal);
    if (signal.aborted) return;
    const after = await observe(options);
    yield computeFrame(before, after);
    before = after;
  }
}

async function observe(options: ClusterOptions): Promise<Observation> {
  const home = findHome(options.home);
  const [status, text] = await Promise.all([callOperator(home, 'Status'), fetchMetrics(home)]);
  const cluster = options.cluster === undefined ? undefined : findCluster(status, options.cluster);
  return { at: monotonic(), status, cluster, samples: readMetrics(text) };
}

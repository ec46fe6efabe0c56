import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { findHome } from '../../home/find-home.js';
import { callOperator } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import { chooseRegion } from '../kms/key-region.js';
import { findKey } from '../kms/key-verbs.js';
import { regionOption } from '../shared-options.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { integer } from '../../terminal/option-values.js';
import { printResult } from '../../terminal/output.js';

export function define(program: Command): void {
  const load = program.add('load', 'generate steady requests, to watch a failover');
  load
    .add('start', 'make the daemon send requests to all HSMs, in the background')
    .option(
      '--rate <n>',
      'requests per second; 30 by default',
      integer(1, LIMITS.load_rate_max_per_s),
    )
    .option(
      '--seconds <s>',
      'stop after this time; 600 by default',
      integer(1, LIMITS.load_duration_max_s),
    )
    .option('--key <key>', 'call Encrypt with this key, instead of GenerateRandom')
    .addOption(regionOption())
    .handle(startLoad);
  load.add('stop', 'stop the requests, and show how many failed').handle(stopLoad);
}

interface LoadOptions extends SharedOptions {
  readonly rate?: number;
  readonly seconds?: number;
  readonly key?: string;
  readonly region?: string;
}

async function selectKey({ key, ...options }: LoadOptions): Promise<string | undefined> {
  if (options.region === undefined) return key;
  if (key === undefined) throw new KeyspanError('KeyspanUsage', '--region needs --key.');
  const region = chooseRegion({ ...options, key });
  return (await findKey({ ...options, key, region })).arn;
}

async function startLoad(options: LoadOptions): Promise<number> {
  const { rate, seconds } = options;
  const key = await selectKey(options);
  const load = await callOperator(findHome(options.home), 'LoadStart', { rate, seconds, key });
  const text = `Sending ${load.rate} ${load.action} requests per second for ${load.seconds} s.`;
  return printResult(options, load, text);
}

async function stopLoad(options: SharedOptions): Promise<number> {
  const result = await callOperator(findHome(options.home), 'LoadStop');
  const { load } = result;
  const text = load
    ? `Stopped: ${load.succeeded} requests succeeded and ${load.failed} failed.`
    : 'No load is running.';
  return printResult(options, result, text);
}

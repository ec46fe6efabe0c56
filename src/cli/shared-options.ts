import { InvalidArgumentError, Option } from 'commander';
import { isRegion } from '../core/arn.js';
import { toKeyReference } from '../protocol/keyspan/key-actions.js';
import { DefaultClusterOption } from './clusters/default-cluster.js';
import type { Command } from './command.js';
import { EXTRA_SERVICES, OPTIONAL_SERVICES } from '../installation/routing/service-endpoints.js';
import { checked } from '../terminal/option-values.js';

/** The `--as` option of commands that call AWS APIs. */
export const caller = (): Option =>
  new Option(
    '--as <who>',
    'call as this IAM user, role/NAME or ARN, instead of the root user; "env" uses the ' +
      'access key in the environment',
  );

/** The `--cluster` option. Without a help text, it stands for the default cluster if absent. */
export const clusterOption = (help?: string): Option =>
  help === undefined ? new DefaultClusterOption() : new Option('--cluster <id>', help);

/** The `--cluster` option of commands that call KMS through a cluster's HSMs. */
export const entryOption = (): Option =>
  clusterOption(
    "send the request through this cluster's HSMs; its region becomes the default region",
  );

/** The `--key` option of commands that use a KMS key, where `app` means `alias/app`. */
export const keyOption = (
  help = "the key's id, ARN or alias; the prefix alias/ is optional",
): Option => new Option('--key <id>', help).argParser(toKeyReference);

/** The `--region` option of commands that use a KMS key. */
export const regionOption = (
  help = "the key's region; not needed if you give the key's ARN",
): Option => new Option('--region <region>', help).argParser(checked(isRegion, 'a region'));

/** The options of `env` and `run` for working beside another emulator. */
export const withRouting = (command: Command): Command =>
  command
    .option(
      '--per-service',
      'set one variable per service, such as AWS_ENDPOINT_URL_KMS, instead of AWS_ENDPOINT_URL',
    )
    .addOption(
      new Option(
        '--except <services>',
        'do not point these services at Keyspan (example: s3,ec2); implies --per-service',
      )
        .argParser(parseServices(OPTIONAL_SERVICES))
        .implies({ perService: true }),
    )
    .addOption(
      new Option(
        '--with <services>',
        'also point these services at Keyspan (example: logs,cloudtrail); implies --per-service',
      )
        .argParser(parseServices(EXTRA_SERVICES))
        .implies({ perService: true }),
    )
    .option(
      '--keep-aws',
      "keep the environment's AWS variables; with --per-service, only its credentials and region",
    );

const parseServices =
  (choices: readonly string[]) =>
  (text: string, earlier: readonly string[] = []): string[] => {
    const names = text.split(',').map((name) => name.trim().toLowerCase());
    if (names.every((name) => choices.includes(name))) return [...earlier, ...names];
    throw new InvalidArgumentError(`The choices are ${choices.join(', ')}.`);
  };

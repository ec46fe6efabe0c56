import { basename } from 'node:path';
import { InvalidArgumentError, Option } from 'commander';
import { warnOnce } from '../../terminal/warn-once.js';

export const expectErrorsOption = (): Option =>
  new Option(
    '--expect-errors',
    'pass even if every AWS request fails, or if one comes too early or has an unknown access key',
  );

export const noRequireWaitsOption = (): Option =>
  new Option(
    '--no-require-waits',
    'do not judge whether the program waits for the operations that are slow on AWS',
  );

export const failOnWasteOption = (): Option =>
  new Option(
    '--fail-on-waste',
    'also fail if the program wastes calls, for example by logging in for every operation',
  );

/** `--program` of a check or drill. Programs are known by their names, so a folder is dropped. */
export const programOption = (help: string): Option =>
  new Option('--program <name>', `${help}; repeatable`).argParser(addName);

function addName(text: string, earlier: readonly string[] = []): readonly string[] {
  const name = basename(text);
  if (name === '') throw new InvalidArgumentError('It must be the name of a program.');
  if (process.platform !== 'linux') {
    warnOnce("Warning: outside Linux, --program cannot leave out other programs' AWS requests.");
  }
  return [...earlier, name];
}

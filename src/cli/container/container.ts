// The entry points and the health check of the images (docs/guides/containers.md).
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { findHome } from '../../home/find-home.js';
import { callOperator } from '../../installation/operator-client.js';
import { FLAGS } from '../../settings/flags.js';
import { EXIT, note } from '../../terminal/output.js';
import type { Command } from '../command.js';
import type { UpOptions } from '../installation/up.js';
import { withStartOptions } from '../start-options.js';

type EntryPoint = (options: UpOptions) => Promise<number>;

export function define(program: Command): void {
  const container = program.command('container', { hidden: true });
  container.command('health').handle(checkHealth);
  const add = (name: string, load: () => Promise<EntryPoint>): void => {
    const command = container.command(name).allowExcessArguments();
    withStartOptions(command, FLAGS).handle(async (options: UpOptions) => {
      if (existsSync('/reports')) process.env['KEYSPAN_REPORTS'] ||= '/reports';
      return await (
        await load()
      )(options);
    });
  };
  add('localstack', async () => (await import('./localstack.js')).replaceLocalStack);
  add('local-kms', async () => (await import('./local-kms.js')).replaceLocalKms);
}

async function checkHealth(): Promise<number> {
  const { aws, awsNotice } = (await callOperator(findHome(), 'Status')).endpoints;
  // it still serves the HSMs' ports, and other containers in its network namespace
  if (awsNotice !== undefined) note(awsNotice);
  // `fetch` and the global agent would use a proxy that the container's variables name
  const request = get(`${aws}/ping`, { agent: false });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  response.resume();
  return response.statusCode === 200 ? EXIT.ok : EXIT.failed;
}

import { spawn } from 'node:child_process';
import { Option } from 'commander';
import { isOnPath, readVariable } from '../../core/processes/environment.js';
import { findHome } from '../../home/find-home.js';
import { callOperator } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { integer } from '../../terminal/option-values.js';
import { EXIT, note, printResult } from '../../terminal/output.js';

interface ConsoleOptions extends SharedOptions {
  readonly url?: boolean;
  readonly close?: boolean;
  readonly bind?: string;
  readonly port?: number;
}

export function define(program: Command): void {
  program
    .add('console', 'open the web console in your browser, and sign you in')
    .option('--url', 'only print the address')
    .option(
      '--bind <address>',
      'the IP address to listen on, or 0.0.0.0 for all addresses; 127.0.0.1 by default',
    )
    .option('--port <port>', 'listen on this port; by default any free one', integer(0, 65_535))
    .addOption(
      new Option('--close', 'stop serving the console, and sign out all browsers').conflicts([
        'url',
        'bind',
        'port',
      ]),
    )
    .handle(runConsole);
}

/** Makes the daemon serve the console, prints its address, and opens it in the browser. */
async function runConsole(options: ConsoleOptions): Promise<number> {
  const home = findHome(options.home);
  if (options.close) {
    return printResult(options, await callOperator(home, 'ConsoleClose'), 'The console is closed.');
  }
  const { url, ticketUrl } = await callOperator(home, 'ConsoleOpen', {
    bind: options.bind,
    port: options.port,
    withTicket: !options.url,
  });
  printResult(options, { url }, url);
  if (ticketUrl !== undefined && !(await openBrowser(ticketUrl))) {
    note('No browser could be started. Open this address in yours; it signs you in.');
  }
  return EXIT.ok;
}

function findOpener(): string | undefined {
  const chosen = readVariable('BROWSER');
  if (chosen !== undefined) return chosen;
  if (process.platform === 'darwin') return 'open';
  if (isOnPath('wslview')) return 'wslview';
  // without a display, xdg-open would start a text browser, which cannot run the console
  return (readVariable('DISPLAY') ?? readVariable('WAYLAND_DISPLAY')) && 'xdg-open';
}

/** Does not wait for the browser, which may run for days. */
function openBrowser(url: string): Promise<boolean> {
  const opener = findOpener();
  if (opener === undefined) return Promise.resolve(false);
  return new Promise((resolve) => {
    const child = spawn(opener, [url], { detached: true, stdio: 'ignore' });
    child.once('spawn', () => resolve(true)).once('error', () => resolve(false));
    child.unref();
  });
}

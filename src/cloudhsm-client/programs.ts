// Collects the programs and libraries that `install` writes.
import { readFileSync } from 'node:fs';
import { isKeyspanError } from '../core/errors.js';
import { provideArtifact } from '../native-files/lookup.js';
import { packageFile } from '../core/package-file.js';
import { ownNode } from '../core/processes/distribution.js';
import { quoteForScript } from '../core/text/shell-words.js';
import { COMPONENTS } from './components.js';
import type { InstallOptions } from './install-options.js';
import type { ClientFile, ClientFiles } from './installed-files.js';
import { COMPONENT_NAMES, RECORD_FILE, type Component, type Layout } from './layout.js';

export interface Programs {
  readonly files: ClientFiles;
  /** what each incomplete component lacks */
  readonly missing: Readonly<Partial<Record<Component, string>>>;
}

/** For programs that start the bridge themselves: the words of `listCommand`, one on each line. */
const BRIDGE_ARGUMENTS = 'libexec/keyspan-bridge.args';

export async function collectPrograms(layout: Layout, options: InstallOptions): Promise<Programs> {
  const files: Record<string, ClientFile> = {
    'bin/cloudhsm-cli': toolScript(layout, 'cloudhsm-cli'),
    [BRIDGE_ARGUMENTS]: { content: `${listCommand(layout).join('\n')}\n`, mode: 0o644 },
  };
  const missing: Partial<Record<Component, string>> = {};
  let module: Promise<Uint8Array> | undefined;
  for (const name of options.components ?? COMPONENT_NAMES) {
    const { library, files: listOwnFiles } = COMPONENTS[name];
    files[`bin/configure-${name}`] = toolScript(layout, `configure-${name}`);
    try {
      if (library) {
        files[library] = { content: await (module ??= readModule()), mode: 0o755 };
        files[`libexec/keyspan-${name}-bridge`] = bridgeScript(layout, name);
      }
      Object.assign(files, await listOwnFiles?.(layout, options));
    } catch (error) {
      if (!isKeyspanError(error, 'KeyspanConfig')) throw error;
      missing[name] = error.message;
    }
  }
  return { files, missing };
}

const readModule = async (): Promise<Uint8Array> => readFileSync(await provideArtifact('client'));

/** The command that runs a tool of this client, if the tool's name is appended. */
const listCommand = ({ prefix }: Layout): string[] => [
  ownNode(),
  packageFile('dist/cli/keyspan.cjs'),
  'cloudhsm-client',
  'exec',
  prefix,
];

const formatCommand = (layout: Layout, tool: string): string =>
  `${[...listCommand(layout), tool].map(quoteForScript).join(' ')} "$@"`;

const MOVED = 'Keyspan or Node.js has moved. Run keyspan cloudhsm-client install again.';

const COPIED = 'This client belongs to another home. Start this copy with keyspan up --cloudhsm.';

/** Lines that end a script in a copy of the home, where it would run the original's tool. */
const refuseCopy = (layout: Layout): string[] => [
  `record=\${0%/*}/../${RECORD_FILE}`,
  `if [ -e "$record" ] && ! [ "$record" -ef ${quoteForScript(layout.path(RECORD_FILE))} ]; then`,
  `  echo ${quoteForScript(COPIED)} >&2; exit 1`,
  'fi',
];

function script(layout: Layout, body: string): ClientFile {
  const [node, keyspan] = listCommand(layout).map(quoteForScript);
  const lines = [
    '#!/bin/sh',
    '# Written by keyspan cloudhsm-client install.',
    `[ -e ${node} ] && [ -e ${keyspan} ] || { echo ${quoteForScript(MOVED)} >&2; exit 127; }`,
    ...(layout.isInHome ? refuseCopy(layout) : []),
    body,
  ];
  return { content: `${lines.join('\n')}\n`, mode: 0o755 };
}

const toolScript = (layout: Layout, tool: string): ClientFile =>
  script(layout, `exec ${formatCommand(layout, tool)}`);

/** The bridge runs in the background, so that the application is not left with a child process. */
const bridgeScript = (layout: Layout, component: Component): ClientFile =>
  script(layout, `exec 3<&0\n${formatCommand(layout, `${component}-bridge`)} <&3 3<&- &`);

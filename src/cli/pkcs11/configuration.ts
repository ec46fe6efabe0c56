import { readFileSync } from 'node:fs';
import { packageFile } from '../../core/package-file.js';
import { quoteForScript } from '../../core/text/shell-words.js';

/** The templates in native-config/pkcs11 for `pkcs11 config`. */
export const TOOLS = {
  'p11-kit': 'p11-kit.module',
  'openssl-engine': 'openssl-engine.cnf',
  'openssl-provider': 'openssl-provider.cnf',
  java: 'java.cfg',
  nss: 'nss.txt',
  openssh: 'openssh.txt',
  gnutls: 'gnutls.txt',
  module: 'module.conf',
} as const;
export type Tool = keyof typeof TOOLS;

const PLAIN = /^[\w./-]*$/;

/** The syntax that OpenSSL, OpenSSH and NSS share. */
const doubleQuoted = (path: string): string =>
  PLAIN.test(path) ? path : `"${path.replaceAll(/["\\]/g, String.raw`\$&`)}"`;

/** Java reads the file as Latin-1, so UTF-8 would be misread. Its strings have octal escapes. */
const javaString = (path: string): string =>
  doubleQuoted(path).replaceAll(
    /[\u0080-\u00ff]/g,
    (letter) => `\\${letter.charCodeAt(0).toString(8)}`,
  );

/** Whether Java's configuration can express a path. It also expands `${property}`. */
export const isJavaPath = (path: string): boolean => !/[\u{100}-\u{10ffff}]|\$\{/u.test(path);

interface Target {
  readonly module: string;
  readonly socket: string;
  /** p11-kit's line that names the module or the socket */
  readonly entry: string;
  /** whether the daemon answers with CloudHSM's profile */
  readonly isCloudHsm?: boolean;
}

/**
 * Fills in a tool's template. p11-kit and Keyspan's module take the rest of a line as it is, so
 * their values are not quoted.
 */
export function formatConfiguration(
  tool: Tool,
  { module, socket, entry, isCloudHsm = false }: Target,
): string {
  const values: Readonly<Record<string, string>> = {
    SOCKET: socket,
    ENTRY: entry,
    MODULE_SHELL: quoteForScript(module),
    MODULE_QUOTED: doubleQuoted(module),
    MODULE_JAVA: javaString(module),
    IS_CLOUDHSM: String(isCloudHsm),
  };
  const template = readFileSync(packageFile(`native-config/pkcs11/${TOOLS[tool]}`), 'utf8');
  return template.replaceAll(/@(\w+)@/g, (all, name: string) => values[name] ?? all);
}

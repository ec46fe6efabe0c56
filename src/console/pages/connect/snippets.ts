import type { Connection, ConnectionSecrets } from '../../../protocol/console/application-views.js';
import { sh } from '../../../core/text/shell-words.js';
import { KITS } from './kit-snippets.js';
import { pkcs11Tool } from './pkcs11-tool.js';
import { formatProgram } from './shell-setup.js';

/** A connection, with what the live frames say about the installation. */
export interface Target extends Connection {
  readonly home: string;
  readonly region: string;
}

/** Lines that list keys with one client. They take secrets from variables, and contain none. */
export interface Snippet {
  readonly file?: { readonly name: string; readonly text: string };
  readonly command: string;
}

interface Client {
  /** its name in the address */
  readonly id: string;
  readonly title: string;
  readonly summary: string;
  /** @returns undefined if it needs the default cluster, and there is none */
  readonly write: (target: Target) => Snippet | undefined;
}

const awsCli = ({ endpoint, region }: Target): Snippet => ({
  command: sh`aws --endpoint-url ${endpoint} --region ${region} kms list-keys`,
});

const boto3 = ({ endpoint, region }: Target): Snippet => ({
  file: {
    name: 'list_keys.py',
    text: `import boto3

kms = boto3.client(
    "kms",
    endpoint_url="${endpoint}",
    region_name="${region}",
)
print(kms.list_keys()["Keys"])`,
  },
  command: 'python3 list_keys.py',
});

const javaScript = ({ endpoint, region }: Target): Snippet => ({
  file: {
    name: 'list-keys.mjs',
    text: `import { KMSClient, ListKeysCommand } from '@aws-sdk/client-kms';

const kms = new KMSClient({
  endpoint: '${endpoint}',
  region: '${region}',
});
const { Keys } = await kms.send(new ListKeysCommand({}));
console.info(Keys);`,
  },
  command: 'node list-keys.mjs',
});

const WEBSOCKET_PROGRAM = `import { KeyspanClient } from 'keyspan';
import { readFileSync } from 'node:fs';

const { KEYSPAN_ENDPOINTS, KEYSPAN_CA, KEYSPAN_CERTIFICATE, KEYSPAN_PRIVATE_KEY } = process.env;
const client = await KeyspanClient.connect({
  endpoints: KEYSPAN_ENDPOINTS.split(','),
  ca: readFileSync(KEYSPAN_CA, 'utf8'),
  certificate: readFileSync(KEYSPAN_CERTIFICATE, 'utf8'),
  privateKey: readFileSync(KEYSPAN_PRIVATE_KEY, 'utf8'),
});
console.info((await client.kms.listKeys({})).Keys);
await client.close();`;

const webSocket = ({ cloudHsm }: Target): Snippet | undefined =>
  cloudHsm && {
    file: { name: 'websocket.mjs', text: WEBSOCKET_PROGRAM },
    command: 'node websocket.mjs',
  };

const JAVA_PROGRAM = `import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import java.security.KeyStore;
import java.security.Security;
import java.util.Collections;

public class ListKeys {
  public static void main(String[] args) throws Exception {
    // logs in with HSM_USER and HSM_PASSWORD
    Security.addProvider(new CloudHsmProvider());
    KeyStore keys = KeyStore.getInstance("CloudHSM");
    keys.load(null, null);
    System.out.println(Collections.list(keys.aliases()));
  }
}`;

function java(target: Target): Snippet | undefined {
  const { cloudHsm, home, ca, jar } = target;
  if (!cloudHsm) return undefined;
  const keyspan = formatProgram(target);
  const classPath = jar === undefined ? `"$(${keyspan} cloudhsm-client jar)"` : sh`${jar}`;
  const lines = [
    'export KEYSPAN_CLOUDHSM_PREFIX="$PWD/cloudhsm"',
    keyspan + sh` cloudhsm-client install --prefix cloudhsm --home ${home}`,
    sh`cp ${ca} cloudhsm/etc/customerCA.crt`,
    sh`cloudhsm/bin/configure-jce -a ${cloudHsm.address}`,
    sh`export HSM_USER=${cloudHsm.username}` + ' HSM_PASSWORD="${CLOUDHSM_PIN#*:}"',
    `java -cp ${classPath} ListKeys.java`,
  ];
  return { file: { name: 'ListKeys.java', text: JAVA_PROGRAM }, command: lines.join('\n') };
}

const terraform = ({ endpoint, region }: Target): Snippet => ({
  file: {
    name: 'main.tf',
    text: `provider "aws" {
  region            = "${region}"
  s3_use_path_style = true

  endpoints {
    cloudhsmv2 = "${endpoint}"
    ec2        = "${endpoint}"
    iam        = "${endpoint}"
    kms        = "${endpoint}"
    logs       = "${endpoint}"
    s3         = "${endpoint}"
    sts        = "${endpoint}"
  }
}

resource "aws_kms_key" "first" {
  description = "Created by Terraform"
}`,
  },
  command: 'terraform init\nterraform apply',
});

function pkcs11(target: Target): Snippet {
  const { token } = target;
  if (!token) return { command: `${pkcs11Tool(target)} --list-slots` };
  const pin = token.isPinKnown ? ' --pin "$KEYSPAN_P11_PIN"' : '';
  const login = sh`--token-label ${token.label} --login` + pin;
  return { command: `${pkcs11Tool(target)} ${login} --list-objects` };
}

export const CLIENTS: readonly [Client, ...Client[]] = [
  {
    id: 'aws',
    title: 'AWS CLI',
    summary: 'Lists the KMS keys. The same endpoint serves every service that Keyspan emulates.',
    write: awsCli,
  },
  {
    id: 'boto3',
    title: 'boto3',
    summary: 'Lists the KMS keys. It needs the package boto3.',
    write: boto3,
  },
  {
    id: 'javascript',
    title: 'JavaScript',
    summary: 'Lists the KMS keys. It needs the package @aws-sdk/client-kms.',
    write: javaScript,
  },
  {
    id: 'websocket',
    title: 'WebSocket',
    summary:
      "Lists the KMS keys through an HSM's own address. It needs the package keyspan, and the " +
      'variables of keyspan env.',
    write: webSocket,
  },
  {
    id: 'java',
    title: 'Java',
    summary:
      "Lists the crypto-user's keys with the JCE provider. The commands install the CloudHSM " +
      'client in ./cloudhsm, and need JDK 11 or newer.',
    write: java,
  },
  {
    id: 'terraform',
    title: 'Terraform',
    summary: 'Creates a KMS key with the AWS provider. Use an empty folder, which has no state.',
    write: terraform,
  },
  {
    id: 'pkcs11-tool',
    title: 'pkcs11-tool',
    summary:
      "Lists a token's objects, or the slots if there is no token. The tool is part of OpenSC.",
    write: pkcs11,
  },
  ...KITS.map(({ file, command, ...client }) => ({ ...client, write: () => ({ file, command }) })),
];

/** The variables that the snippets read, for a place where `keyspan env` cannot run. */
export function formatExports(
  { accessKeyId, cloudHsm }: Connection,
  { secretAccessKey, password, pin }: ConnectionSecrets,
): string {
  const variables = {
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    CLOUDHSM_PIN: cloudHsm && password && `${cloudHsm.username}:${password}`,
    KEYSPAN_P11_PIN: pin,
  };
  const lines = Object.entries(variables).flatMap(([name, value]) =>
    value ? [sh`export ${name}=${value}`] : [],
  );
  return ['unset AWS_PROFILE AWS_SESSION_TOKEN', ...lines].join('\n');
}

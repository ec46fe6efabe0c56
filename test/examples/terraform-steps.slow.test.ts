// The guards of the Terraform example, without Terraform. test/clients/terraform has the whole run.
// @module-tag aws-cli
import {
  CreateKeyCommand,
  DescribeCustomKeyStoresCommand,
  KMSClient,
  ScheduleKeyDeletionCommand,
  type CreateKeyCommandInput,
} from '@aws-sdk/client-kms';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { inShell } from '../support/daemon/shell.js';
import { MANY_STEPS, step } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/** An AWS CLI that lists one key on each page, and fails for the action in `FAILING`. */
const wrapAwsCli = (folder: string): string => `#!/bin/sh
case " $* " in
  *" \${FAILING:-none} "*) echo 'Could not connect to the endpoint' >&2; exit 255 ;;
  *" list-keys "*) set -- "$@" --page-size 1 ;;
esac
exec '${folder}/aws' "$@"`;

const FIRST_ID = '00000000-0000-4000-8000-000000000000';
const DENIES_DESCRIPTION = JSON.stringify({
  Version: '2012-10-17',
  Statement: [
    { Effect: 'Allow', Principal: '*', Action: 'kms:*', Resource: '*' },
    { Effect: 'Deny', Principal: '*', Action: 'kms:DescribeKey', Resource: '*' },
  ],
});

test(
  'a key store and its HSMs stay unless the store is known to be empty',
  MANY_STEPS,
  async () => {
    const daemon = DaemonFixture.ofTest();
    const { endpoints } = await daemon.up({ hsms: 1, port: 0 });
    const keyspan = async (line: string): Promise<string> => {
      const { code, stdout, stderr } = await quickKeyspan(line.split(' '), {
        home: daemon.home.root,
      });
      expect(code, stderr).toBe(0);
      return stdout.toString();
    };
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    const kms = new KMSClient({ endpoint: endpoints.aws, region: 'us-east-1', credentials });
    onTestFinished(() => kms.destroy());
    const createKey = async (input: CreateKeyCommandInput): Promise<string | undefined> =>
      (await kms.send(new CreateKeyCommand(input))).KeyMetadata?.KeyId;
    const describeStore = async () =>
      (await kms.send(new DescribeCustomKeyStoresCommand({}))).CustomKeyStores?.[0] ?? {};

    const folder = temporaryDirectory();
    writeFileSync(join(folder, 'aws'), wrapAwsCli(await awsCli()), { mode: 0o700 });
    const variables = await keyspan('env');
    const shell = async (command: string): Promise<string> => {
      const script = `${variables}\nPATH=${folder}:$PATH\n${command} 2>&1; echo "exit $?"`;
      return (await inShell(script, { cwd: packageFile('examples/terraform') })).stdout;
    };
    await keyspan('key-store create shop');
    const { CustomKeyStoreId, CloudHsmClusterId } = await describeStore();
    const disconnect = `sh steps.sh disconnect ${CustomKeyStoreId}`;
    const requireUnused = `sh steps.sh require-unused ${CloudHsmClusterId}`;
    const expectStop = async (command: string, reason: string): Promise<string> => {
      const output = await shell(command);
      expect(output).toContain(reason);
      expect(output).toMatch(/^exit [1-9]/m);
      expect(await describeStore()).toMatchObject({ ConnectionState: 'CONNECTED' });
      return output;
    };

    await createKey({ Tags: [{ TagKey: '_custom_id_', TagValue: FIRST_ID }] });
    const KeyId = await createKey({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId });
    await step('a key on the second page', () => expectStop(disconnect, `${KeyId} (Enabled)`));
    await step('a key that is pending deletion', async () => {
      await kms.send(new ScheduleKeyDeletionCommand({ KeyId, PendingWindowInDays: 7 }));
      await expectStop(disconnect, `${KeyId} (PendingDeletion)`);
    });
    await keyspan('clock advance 8d');
    await step('a request that fails', async () => {
      await expectStop(`FAILING=list-keys ${disconnect}`, 'could not be listed');
      await expectStop(`FAILING=describe-key ${disconnect}`, `described: ${FIRST_ID}`);
      await expectStop(`FAILING=describe-custom-key-stores ${requireUnused}`, 'Could not connect');
    });
    await step('a key that may not be described, and the advice for it', async () => {
      const hidden = await createKey({ Policy: DENIES_DESCRIPTION });
      const output = await expectStop(disconnect, `could not be described: ${hidden}.`);
      const [advice = ''] = /aws kms disconnect.*/.exec(output) ?? [];
      expect(await shell(`${advice} && ${disconnect}`)).toMatch(/^exit 0/m);
    });
    await step('a cluster is in use until its store is deleted', async () => {
      expect(await shell(requireUnused)).toMatch(/still uses [^]*^exit 1/m);
      await keyspan('key-store delete shop --yes');
      expect(await shell(requireUnused)).toBe('exit 0\n');
    });
  },
);

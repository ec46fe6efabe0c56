// @module-tag jq
// @module-tag aws-cli
// @module-tag long
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { awsCli } from '../../support/aws/aws-cli.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { expectWalkthrough, normalize, outputPattern } from '../../support/manual/walkthrough.js';

/** Continues in the tutorial's shell. */
const SEARCHES = String.raw`
GROUP=/aws/cloudhsm/$CLUSTER
aws logs filter-log-events --log-group-name "$GROUP" --query 'events[].message' --output text \
  --filter-pattern 'CN_CHANGE_PSWD CN_CRYPTO_PRE_OFFICER'

CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:wrong-password \
  hsm quorum token-sign delete --scope all > /dev/null || true
aws logs tail "$GROUP" --filter-pattern 'CN_LOGIN -SUCCESS' |
  grep -E '^(Response|User Name)' | sort -u

KEY=$(aws kms create-key --query KeyMetadata.KeyId --output text)
aws kms generate-data-key --key-id "$KEY" --key-spec AES_256 --query CiphertextBlob --output text |
  base64 -d > wrapped
aws iam create-user --user-name mallory > /dev/null
keyspan aws --as mallory kms decrypt --ciphertext-blob fileb://wrapped 2> /dev/null || true
aws cloudtrail lookup-events --lookup-attributes AttributeKey=EventName,AttributeValue=Decrypt |
  jq -r '.Events[] | "\(.Username): \(.CloudTrailEvent | fromjson | .errorCode)"'
`;

const FOUND = `Time: …, usecs:…
Sequence No : 0x…
Reboot counter : 0x0
Command Type(hex) : CN_MGMT_CMD (0x0)
Opcode : CN_CHANGE_PSWD (0x9)
Session Handle : 0x…
Response : 0:HSM Return: SUCCESS
Log type : MGMT_USER_DETAILS_LOG (2)
User Name : admin
User Type : CN_CRYPTO_PRE_OFFICER (6)
Response : 163:HSM Error: RET_USER_LOGIN_FAILURE
User Name : admin
mallory: AccessDenied
`;

test('the AWS CLI initializes a cluster, and finds its activation, a failed login and a denial', async () => {
  const folder = temporaryDirectory();
  const env = { PATH: `${await awsCli()}:${withoutNpm().PATH}`, KEYSPAN_HOME: `${folder}/home` };
  const cleanUp = "trap 'keyspan down --delete --yes' EXIT";
  const found = `${folder}/found.txt`;
  await expectWalkthrough(['docs/tutorials/initialize-a-cluster.md'], (script) => {
    const whole = `${cleanUp}\n${script}{${SEARCHES}} > '${found}'`;
    return outputIn(folder, ['bash', '-euo', 'pipefail', '-c', whole], env);
  });
  expect(normalize(readFileSync(found, 'utf8'))).toMatch(outputPattern(FOUND));
}, 200_000);

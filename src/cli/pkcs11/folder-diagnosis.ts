// What `doctor` checks in place of a local daemon while KEYSPAN_CLIENT_DIR is set.
import { X509Certificate } from 'node:crypto';
import { readClientFolder, type ClientFolder } from '../../client/remote/client-folder.js';
import { downloadAddresses } from '../../client/remote/public-files.js';
import { isExpiring, KMS_ONLY_URI } from '../../core/client-certificate-format.js';
import { CLIENT_DIR } from '../../core/home-paths.js';
import { connectToCluster } from '../../installation/cluster-client.js';
import { findHint, referToDaemonMachine } from '../../terminal/error-text.js';
import { describeError } from '../../terminal/output.js';
import { fine, warning, wrong, type Finding } from '../finding.js';

const LOCAL_ADVICE = 'To check an installation on this machine instead, unset it or give --home.';

export async function diagnoseClientFolder(path: string): Promise<Finding[]> {
  let folder: ClientFolder;
  try {
    folder = readClientFolder(path);
  } catch (error) {
    return [wrong((error as Error).message, `${CLIENT_DIR} names that folder. ${LOCAL_ADVICE}`)];
  }
  return [
    fine(`${CLIENT_DIR} names the client folder ${folder.path}`, LOCAL_ADVICE),
    await checkConnection(folder).catch(describeFailure),
    ...checkExpiry(folder),
  ];
}

function checkExpiry({ certificate }: ClientFolder): Finding[] {
  const { validFrom, validTo, subjectAltName } = new X509Certificate(certificate);
  const validity = { notBeforeMs: Date.parse(validFrom), notAfterMs: Date.parse(validTo) };
  if (!isExpiring(validity)) return [];
  const what = `the client certificate expires at ${new Date(validTo).toISOString()}`;
  const advice = "Get a new folder from keyspan cert issue on the daemon's machine.";
  const isKmsOnly = subjectAltName?.includes(KMS_ONLY_URI);
  return [warning(what, isKmsOnly ? `${advice} Give --kms-only again.` : advice)];
}

async function checkConnection({ cluster, tunnel }: ClientFolder): Promise<Finding> {
  if (cluster === undefined) {
    await downloadAddresses(tunnel);
    const advice = 'To test the certificate, run: keyspan call ListKeys --cluster ID';
    return warning(`${tunnel} responds, but the folder names no default cluster`, advice);
  }
  const client = await connectToCluster({}, { isSetUp: true });
  await client.close();
  return fine(`${cluster} responds through ${tunnel}, and accepts the certificate`);
}

function describeFailure(error: unknown): Finding {
  const described = describeError(error).error;
  const hint = findHint(error, described, 'keyspan doctor');
  return wrong(described.message, referToDaemonMachine(hint));
}

import type { CertificateReport, DecodedCertificate } from '../../../protocol/console/api.js';
import { CopyButton } from '../components/command.js';
import { Details } from '../components/layout.js';
import { Mark } from '../components/status.js';
import { formatDate } from '../state/format.js';

export const Certificates = ({ report }: { report: CertificateReport }) => (
  <>
    <ul class="checks">
      {report.checks.map(({ text, passed, isAdvice }) => (
        <li key={text}>
          {isAdvice ? (
            <Mark tone="warn">Advice</Mark>
          ) : (
            <Mark tone={passed ? 'yes' : 'bad'}>{passed ? 'Passed' : 'Failed'}</Mark>
          )}{' '}
          {text}
        </li>
      ))}
    </ul>
    <div class="certificates">
      {report.certificates.map((certificate, at) => (
        <Certificate key={at} {...certificate} />
      ))}
    </div>
  </>
);

const Certificate = ({ title, subject, publicKey, keyDigest, issued, pem }: DecodedCertificate) => (
  <div class="certificate">
    <div class="row">
      <h3>{title}</h3>
      <CopyButton text={pem} what={`${title} as PEM`} />
    </div>
    <Details
      items={[
        ['Subject', subject],
        ['Issuer', issued?.issuer],
        [
          'Valid',
          issued && `${formatDate(issued.notBeforeMs)} to ${formatDate(issued.notAfterMs)}`,
        ],
        ['Serial', issued && <code>{issued.serial}</code>],
        ['Key', publicKey],
        ['Key digest', <code title={`SHA-256 ${keyDigest}`}>{keyDigest.slice(0, 32)}…</code>],
      ]}
    />
  </div>
);

/** The `tls` commands create a private certificate authority and agent certificates. They do not need an agent. */
import { createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject, X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { goFileError } from '../../api-client/index.ts';
import { makeCertificate, requireSigningKey } from '../../codec/index.ts';
import { parseIp } from '../../config/index.ts';
import { SystemClock } from '../../platform/system-clock.ts';
import { SystemRandom } from '../../platform/system-random.ts';
import { CliError, command } from '../command.ts';
import { createFileDurably } from '../shared/durable-file.ts';

const dayMs = 24 * 3600 * 1000;
/** Certificates are backdated by this time, for machines whose clocks are behind. */
const backdatingMs = 60_000;
const caDaysDefault = 1825;
const certificateDaysDefault = 365;
/** Certificates are public, but only the owner may read a key. */
const certificateMode = 0o644;
const keyMode = 0o600;
/** The limit of the sequence number in the file names of one kind of certificate. */
const certificatesMax = 100;

function daysFlag(days: number) {
  return {
    kind: 'int',
    value: 'DAYS',
    help: `Validity period of the certificate, in days. Default: ${days}.`,
  } as const;
}

const createCa = command({
  name: 'tls ca create',
  summary: 'Create a certificate authority (CA)',
  description: [
    'Creates a CA certificate (DOMAIN-agent-ca.pem) and its private key (DOMAIN-agent-ca-key.pem) in the current directory. Distribute the certificate to all agents, but never the key.',
  ],
  flags: {
    days: daysFlag(caDaysDefault),
    domain: { kind: 'string', value: 'NAME', help: 'DNS domain of the cluster. Default: consul.' },
    'name-constraint': { kind: 'bool', help: 'Restrict the CA to names in the domain and localhost.' },
    'additional-name-constraint': {
      kind: 'list',
      value: 'DOMAIN',
      help: 'Additional domain to allow with -name-constraint. Can be repeated.',
    },
  },
  async run({ values, out }) {
    const { domain = 'consul', days = caDaysDefault, 'additional-name-constraint': extraDomains = [] } = values;
    const files = [`${domain}-agent-ca.pem`, `${domain}-agent-ca-key.pem`] as const;
    for (const file of files) if (existsSync(file)) throw new CliError(`${file} already exists.`);
    const key = newKey();
    const serial = newSerial();
    const name = `Portolan Agent CA ${serial}`;
    const startMs = new SystemClock().wallMs() - backdatingMs;
    const certificate = await makeCertificate({
      serial,
      commonName: name,
      notBeforeMs: startMs,
      notAfterMs: startMs + days * dayMs,
      publicKey: createPublicKey(key),
      signingKey: key,
      isAuthority: true,
      ...(values['name-constraint'] && { permittedDomains: [...extraDomains, domain, 'localhost'] }),
    });
    save(files, certificate, key, out);
    return 0;
  },
});

const createCert = command({
  name: 'tls cert create',
  summary: 'Create a TLS certificate for an agent or the CLI',
  description: [
    'Creates a certificate (DC-KIND-DOMAIN-N.pem) and its private key (DC-KIND-DOMAIN-N-key.pem) in the current directory. The certificate is signed by the CA from "portolan tls ca create".',
  ],
  flags: {
    server: { kind: 'bool', help: 'Create a server certificate.' },
    client: { kind: 'bool', help: 'Create a client agent certificate.' },
    cli: { kind: 'bool', help: 'Create a CLI certificate.' },
    ca: { kind: 'string', value: 'FILE', help: 'CA certificate file. Default: DOMAIN-agent-ca.pem.' },
    key: { kind: 'string', value: 'FILE', help: 'CA private key file. Default: DOMAIN-agent-ca-key.pem.' },
    days: daysFlag(certificateDaysDefault),
    dc: { kind: 'string', value: 'DC', help: 'Datacenter. Default: dc1.' },
    domain: { kind: 'string', value: 'NAME', help: 'DNS domain of the cluster. Default: consul.' },
    node: { kind: 'string', value: 'NAME', help: 'Node name to add to the DNS names. Requires -server.' },
    'additional-dnsname': { kind: 'list', value: 'NAME', help: 'Additional DNS name. Can be repeated.' },
    'additional-ipaddress': { kind: 'list', value: 'ADDR', help: 'Additional IP address. Can be repeated.' },
  },
  async run({ values, out }) {
    const kinds = (['server', 'client', 'cli'] as const).filter((one) => values[one]);
    const [kind] = kinds;
    if (kind === undefined || kinds.length > 1) {
      throw new CliError('Please provide either -server, -client, or -cli');
    }
    const { dc = 'dc1', domain = 'consul', days = certificateDaysDefault, node = '' } = values;
    if (node !== '' && kind !== 'server') throw new CliError('-node requires -server');
    const ca = values.ca ?? `${domain}-agent-ca.pem`;
    const caKey = values.key ?? `${domain}-agent-ca-key.pem`;
    const files = unusedFileNames(`${dc}-${kind}-${domain}`);
    if (kind === 'server') {
      out(
        '==> WARNING: Anyone with this certificate and its key can act as a server and\n    access all cluster data, including root keys and ACL tokens. Install it only\n    on servers, and protect its key as carefully as the CA key.',
      );
    }
    const issuer = read('CA', ca);
    if (!isCertificate(issuer)) throw new CliError(`Error reading CA: ${ca} does not contain a certificate`);
    const signingKey = readKey(caKey);
    checkIssuer(new X509Certificate(issuer), signingKey, ca, caKey);
    const addresses = [...(values['additional-ipaddress'] ?? []), ...(kind === 'cli' ? [] : ['127.0.0.1'])];
    const host = `${kind}.${dc}.${domain}`;
    const key = newKey();
    const startMs = new SystemClock().wallMs() - backdatingMs;
    out(`==> Using ${ca} and ${caKey}`);
    const certificate = await makeCertificate({
      serial: newSerial(),
      commonName: host,
      issuer,
      notBeforeMs: startMs,
      notAfterMs: startMs + days * dayMs,
      publicKey: createPublicKey(key),
      signingKey,
      isAuthority: false,
      dnsNames: [
        ...(values['additional-dnsname'] ?? []),
        ...(node === '' ? [] : [`${node}.${host}`]),
        host,
        'localhost',
      ],
      ipAddresses: addresses.map(checkedAddress),
      purposes: purposesOf[kind],
    });
    save(files, certificate, key, out);
    return 0;
  },
});

const purposesOf = { server: ['server', 'client'], client: ['client', 'server'], cli: [] } as const;

function newKey(): KeyObject {
  return generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey;
}

/** Returns a random 128-bit serial number. */
function newSerial(): bigint {
  return BigInt(`0x${Buffer.from(new SystemRandom().bytes(16)).toString('hex')}`);
}

type FilePair = readonly [certificate: string, key: string];

/** Returns the first numbered pair of file names with this prefix that does not exist yet. */
function unusedFileNames(prefix: string): FilePair {
  for (let number = 0; number < certificatesMax; number++) {
    const files: FilePair = [`${prefix}-${number}.pem`, `${prefix}-${number}-key.pem`];
    if (!files.some((file) => existsSync(file))) return files;
  }
  throw new CliError(`could not find a filename that doesn't already exist: ${prefix}-0 to -${certificatesMax - 1}`);
}

function read(what: string, path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    throw new CliError(`Error reading ${what}: ${goFileError('open', path, error)}`, { cause: error });
  }
}

function readKey(path: string): KeyObject {
  const pem = read('CA key', path);
  let key: KeyObject;
  try {
    key = createPrivateKey(pem);
  } catch (error) {
    throw new CliError(`Error reading CA key: ${path} does not contain a private key`, { cause: error });
  }
  try {
    requireSigningKey(key);
  } catch (error) {
    throw new CliError(`Error reading CA key: ${path}: ${(error as Error).message}`, { cause: error });
  }
  return key;
}

/** @throws CliError if a certificate that is signed with this CA and key would fail verification. */
function checkIssuer(issuer: X509Certificate, key: KeyObject, caFile: string, keyFile: string): void {
  if (!issuer.checkPrivateKey(key)) {
    throw new CliError(`The key in ${keyFile} does not belong to the CA in ${caFile}. Check -ca and -key.`);
  }
  // A self-signed certificate is accepted without the CA flag, because X.509 version 1 has no extension to hold it.
  if (!issuer.ca && !issuer.checkIssued(issuer)) throw new CliError(`${caFile} is not a CA certificate. Check -ca.`);
  if (Date.parse(issuer.validTo) < new SystemClock().wallMs()) {
    throw new CliError(`The CA in ${caFile} expired on ${issuer.validTo}. Create a new CA.`);
  }
}

function save(
  [certificateFile, keyFile]: FilePair,
  certificate: string,
  key: KeyObject,
  out: (line: string) => void,
): void {
  const write = (path: string, text: string, mode: number): void => {
    try {
      createFileDurably(path, text, mode);
    } catch (error) {
      throw new CliError(`Error writing: ${goFileError('open', path, error)}`, { cause: error });
    }
    out(`==> Saved ${path}`);
  };
  write(certificateFile, certificate, certificateMode);
  write(keyFile, key.export({ type: 'sec1', format: 'pem' }) as string, keyMode);
}

/** @throws CliError if `text` is not an IP address. */
function checkedAddress(text: string): string {
  if (parseIp(text) === undefined) throw new CliError(`-additional-ipaddress must be an IP address, not "${text}"`);
  return text;
}

function isCertificate(pem: string): boolean {
  try {
    void new X509Certificate(pem);
    return true;
  } catch {
    return false;
  }
}

export const tls = [createCa, createCert];

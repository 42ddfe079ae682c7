/** Bodies of `agent/service/register` and `agent/check/register`: fields, aliases and defaults. */
import {
  type CheckDefinition,
  checkFields,
  type ConnectProxyConfig,
  type ExposeConfig,
  type ExposePath,
  type Locality,
  type MeshGatewayConfig,
  type ServiceAddress,
  type ServiceDefinition,
  type ServicePort,
  type Upstream,
  type Weights,
} from '../../base/model/index.ts';
import {
  freeMap,
  bool,
  type Decode,
  DecodeError,
  durationMs,
  type Fields,
  int,
  list,
  map,
  string,
  struct,
} from './decode.ts';

const checkDecoders = {
  string,
  bool,
  int,
  duration: durationMs,
  strings: list(string, ''),
  multimap: map(list(string, ''), []),
};

/** Creates the decoder of a check whose ID has the JSON name `idName`. */
function checkStruct(idName: string): Decode<CheckDefinition> {
  const fields = checkFields.flatMap(([field, { type, json, jsonAliases = [], key }]) => {
    const names = field === 'id' ? [idName] : [json, ...jsonAliases];
    return key === undefined ? [] : names.map((name) => [name, [field, checkDecoders[type]]]);
  });
  return struct<CheckDefinition>(Object.fromEntries(fields) as Fields<CheckDefinition>);
}

export const checkDefinitionBody = checkStruct('ID');
const checkOfService = checkStruct('CheckID');

const address: Decode<ServiceAddress> = (value, field) => ({
  Address: '',
  Port: 0,
  ...struct<ServiceAddress>({ Address: ['Address', string], Port: ['Port', int] })(value, field),
});

const localityStruct = struct<Locality>({ Region: ['Region', string], Zone: ['Zone', string] });
export const serviceLocality: Decode<Locality | null> = (value, field) => {
  const { Region = '', Zone = '' } = localityStruct(value, field);
  return Region === '' && Zone === '' ? null : { Region, Zone };
};

const emptyPort: ServicePort = { Name: '', Port: 0, Default: false };
const portStruct = struct<ServicePort>({ Name: ['Name', string], Port: ['Port', int], Default: ['Default', bool] });
export const servicePorts = list<ServicePort>(
  (value, field) => ({ ...emptyPort, ...portStruct(value, field) }),
  emptyPort,
);

const weightsStruct = struct<Weights>({ Passing: ['Passing', int], Warning: ['Warning', int] });
const weights: Decode<Weights> = (value, field) => ({ Passing: 0, Warning: 0, ...weightsStruct(value, field) });

const meshGateway: Decode<MeshGatewayConfig> = struct<MeshGatewayConfig>({ Mode: ['Mode', string] });

const upstreamStruct = struct<Upstream>({
  DestinationType: ['DestinationType', string],
  destination_type: ['DestinationType', string],
  DestinationNamespace: ['DestinationNamespace', string],
  destination_namespace: ['DestinationNamespace', string],
  DestinationName: ['DestinationName', string],
  destination_name: ['DestinationName', string],
  Datacenter: ['Datacenter', string],
  LocalBindAddress: ['LocalBindAddress', string],
  local_bind_address: ['LocalBindAddress', string],
  LocalBindPort: ['LocalBindPort', int],
  local_bind_port: ['LocalBindPort', int],
  Config: ['Config', freeMap],
  MeshGateway: ['MeshGateway', meshGateway],
});
/**
 * Creates the decoder of an upstream. Agent registrations default `DestinationType` to `service`, whereas the catalog
 * stores it as given.
 */
const upstream =
  (typeDefault: string): Decode<Upstream> =>
  (value, field) => {
    const given = upstreamStruct(value, field);
    return {
      DestinationName: '',
      Datacenter: '',
      LocalBindPort: 0,
      Config: null,
      MeshGateway: {},
      ...given,
      DestinationType: given.DestinationType || typeDefault,
    };
  };

const exposePathStruct = struct<ExposePath>({
  ListenerPort: ['ListenerPort', int],
  listener_port: ['ListenerPort', int],
  Path: ['Path', string],
  LocalPathPort: ['LocalPathPort', int],
  local_path_port: ['LocalPathPort', int],
  Protocol: ['Protocol', string],
  ParsedFromCheck: ['ParsedFromCheck', bool],
});
const exposePath: Decode<ExposePath> = (value, field) => ({
  ParsedFromCheck: false,
  ...exposePathStruct(value, field),
});
const expose: Decode<ExposeConfig> = struct<ExposeConfig>({
  Checks: ['Checks', bool],
  Paths: ['Paths', list(exposePath, { ParsedFromCheck: false })],
});

const emptyUpstream: Upstream = {
  DestinationType: '',
  DestinationName: '',
  Datacenter: '',
  LocalBindPort: 0,
  Config: null,
  MeshGateway: {},
};

function proxy(upstreamTypeDefault: string): Decode<ConnectProxyConfig> {
  const decode = struct<ConnectProxyConfig>({
    DestinationServiceName: ['DestinationServiceName', string],
    destination_service_name: ['DestinationServiceName', string],
    DestinationServiceID: ['DestinationServiceID', string],
    destination_service_id: ['DestinationServiceID', string],
    LocalServiceAddress: ['LocalServiceAddress', string],
    local_service_address: ['LocalServiceAddress', string],
    LocalServicePort: ['LocalServicePort', int],
    local_service_port: ['LocalServicePort', int],
    Config: ['Config', freeMap],
    Upstreams: ['Upstreams', list(upstream(upstreamTypeDefault), emptyUpstream)],
    MeshGateway: ['MeshGateway', meshGateway],
    Expose: ['Expose', expose],
  });
  return (value, field) => ({ MeshGateway: {}, Expose: {}, ...decode(value, field) });
}

/** Decodes the `Proxy` field of a catalog registration. */
export const catalogProxy = proxy('');
export { address as serviceAddress, weights as serviceWeights };

/** A service in a request body, which can have one `Check` and several `Checks`. */
interface ServiceBody extends Omit<ServiceDefinition, 'connect'> {
  readonly check: CheckDefinition;
  readonly connect: { readonly native?: boolean; readonly sidecarService?: Omit<ServiceDefinition, 'name'> };
}

/**
 * The maximum nesting depth of sidecar definitions. A sidecar inside a sidecar is decoded, so that validation can
 * reject it with a specific message. Deeper nesting is not a plausible mistake and fails here.
 */
const sidecarDepthMax = 2;

function service(depth: number): Decode<Partial<ServiceDefinition>> {
  const nested: Decode<Partial<ServiceDefinition>> = (value, field) => {
    if (depth >= sidecarDepthMax) throw new DecodeError(`json: unknown field "SidecarService"`);
    return service(depth + 1)(value, field);
  };
  const sidecarService = (value: unknown, field: string): Omit<ServiceDefinition, 'name'> => nested(value, field);
  const decode = struct<ServiceBody>({
    Kind: ['kind', string],
    ID: ['id', string],
    Name: ['name', string],
    Tags: ['tags', list(string, '')],
    Address: ['address', string],
    TaggedAddresses: ['taggedAddresses', map(address, { Address: '', Port: 0 })],
    tagged_addresses: ['taggedAddresses', map(address, { Address: '', Port: 0 })],
    Meta: ['meta', map(string, '')],
    Port: ['port', int],
    Ports: ['ports', servicePorts],
    SocketPath: ['socketPath', string],
    Locality: ['locality', serviceLocality],
    Check: ['check', checkOfService],
    Checks: ['checks', list(checkOfService, {})],
    Weights: ['weights', weights],
    Token: ['token', string],
    EnableTagOverride: ['enableTagOverride', bool],
    enable_tag_override: ['enableTagOverride', bool],
    Proxy: ['proxy', proxy('service')],
    Connect: [
      'connect',
      struct<ServiceBody['connect']>({
        Native: ['native', bool],
        SidecarService: ['sidecarService', sidecarService],
        sidecar_service: ['sidecarService', sidecarService],
      }),
    ],
  });
  return (value, field) => {
    const { check, checks, ...rest } = decode(value, field);
    // An empty `Check` is dropped, because clients send it to mean "no check". An empty entry in `Checks` is kept, so
    // that validation rejects it.
    const all = [...(check === undefined || isEmptyCheck(check) ? [] : [check]), ...(checks ?? [])];
    return all.length === 0 ? rest : { ...rest, checks: all };
  };
}

function isEmptyCheck(check: CheckDefinition): boolean {
  return Object.values(check).every(
    (value) => value === '' || value === 0 || value === false || (typeof value === 'object' && isEmpty(value)),
  );
}

function isEmpty(value: object): boolean {
  return Object.keys(value).length === 0;
}

export const serviceDefinitionBody: Decode<Partial<ServiceDefinition>> = service(0);

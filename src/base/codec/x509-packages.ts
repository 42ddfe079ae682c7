/** Re-exports the certificate libraries, so that they are loaded lazily as one file of the bundle. */
export { AsnConvert } from '@peculiar/asn1-schema';
export { GeneralName, GeneralSubtree, GeneralSubtrees, NameConstraints } from '@peculiar/asn1-x509';
export * from '@peculiar/x509';

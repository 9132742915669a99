// Certificates that the cluster orders from an ACME authority, such as Let's Encrypt.

/** With the value "true", an Ingress asks for certificates for its hosts, and for a redirect from HTTP. */
export const tlsAcmeAnnotation = 'shoal.dev/tls-acme';

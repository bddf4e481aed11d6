// An OpenID Connect provider for the tests. Run it in the directory where its package is installed.
//
// Usage: node provider.mjs SETTINGS_JSON
//
// It has no login page. A request to the interaction URL signs in the user in its `claims`
// parameter, or denies access if there is none. Each start creates a new signing key.

import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';

const settings = JSON.parse(process.argv[2]);
const { Provider } = await import(createRequire(`${process.cwd()}/`).resolve('oidc-provider'));

const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
const users = new Map();
const provider = new Provider(settings.issuer, {
  clients: [{
    client_id: settings.client_id,
    client_secret: settings.client_secret,
    redirect_uris: [settings.redirect_uri],
    token_endpoint_auth_method: settings.client_auth,
  }],
  clientAuthMethods: [settings.client_auth],
  claims: { openid: ['sub'], email: ['email', 'email_verified'] },
  conformIdTokenClaims: !settings.email_in_id_token,
  cookies: { keys: [randomUUID()] },
  features: { devInteractions: { enabled: false }, userinfo: { enabled: !settings.email_in_id_token } },
  findAccount: (_context, sub) => ({ accountId: sub, claims: () => users.get(sub) }),
  jwks: { keys: [{ ...privateKey.export({ format: 'jwk' }), kid: randomUUID() }] },
  pkce: { required: () => true },
});

async function interact(claims) {
  if (!claims) {
    return { error: 'access_denied', error_description: 'the user canceled' };
  }
  users.set(claims.sub, claims);
  const grant = new provider.Grant({ accountId: claims.sub, clientId: settings.client_id });
  grant.addOIDCScope('openid email');
  return { login: { accountId: claims.sub }, consent: { grantId: await grant.save() } };
}

const serveProtocol = provider.callback();
const server = createServer(async (request, response) => {
  const url = new URL(request.url, settings.issuer);
  if (!url.pathname.startsWith('/interaction/')) {
    return serveProtocol(request, response);
  }
  const result = await interact(JSON.parse(url.searchParams.get('claims')));
  return provider.interactionFinished(request, response, result);
});
server.listen(new URL(settings.issuer).port, '127.0.0.1', () => console.log('listening'));

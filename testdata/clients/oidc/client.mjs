// Signs somebody in to services by published clients of OpenID Connect, as programs use
// them, refreshes and signs out, and fails at the first answer that is not as expected.
//
//   node client.mjs URL EMAIL PASSWORD CLIENT SECRET PUBLIC_CLIENT
import assert from "node:assert/strict";
import * as v6 from "openid-client";
import { Issuer, generators } from "openid-client-5";
import { UserManager } from "oidc-client-ts";

const [base, email, password, id, secret, browserId] = process.argv.slice(2);
const issuer = base + "/oidc";
const redirect = "http://127.0.0.1:9/callback";
const bye = "http://127.0.0.1:9/bye";
const scope = "openid profile email offline_access";

// Browser has the cookie of a session, and follows redirects until it leaves the server.
class Browser {
  async signIn() {
    const answer = await fetch(base + "/portal/v1/session", {
      method: "POST", headers: { "Content-Type": "application/json", Origin: base }, body: JSON.stringify({ email, password }),
    });
    assert.equal(answer.status, 200, await answer.text());
    this.cookie = answer.headers.getSetCookie()[0].split(";")[0];
    return this;
  }

  async go(address) {
    let at = String(address);
    while (at.startsWith(base) && !at.includes("/console/")) {
      const answer = await fetch(at, { redirect: "manual", headers: { Cookie: this.cookie } });
      const to = answer.headers.get("location");
      assert.ok(to, `${at}: ${answer.status} ${await answer.text()}`);
      at = new URL(to, at).href;
    }
    return at;
  }
}

// out makes sure that a person who signed out is signed out: the browser comes back to the
// service, the next sign-in asks for a proof, and the refresh token is good for nothing.
const out = async (browser, address, authorization, refresh) => {
  assert.ok((await browser.go(address)).startsWith(bye));
  const silent = new URL(authorization);
  silent.searchParams.set("prompt", "none");
  assert.match(await browser.go(silent), /error=login_required/);
  await assert.rejects(refresh, (e) => e.error === "invalid_grant");
};

const described = (claims) => {
  assert.equal(claims.email, email);
  assert.equal(claims.email_verified, true);
  assert.ok(claims.name);
};

const clients = {
  async "openid-client 5"() {
    const browser = await new Browser().signIn();
    const client = new (await Issuer.discover(issuer)).Client({ client_id: id, client_secret: secret, redirect_uris: [redirect], response_types: ["code"] });
    const state = generators.state();
    const to = client.authorizationUrl({ scope, state });
    let tokens = await client.callback(redirect, client.callbackParams(await browser.go(to)), { state, response_type: "code" });
    described(tokens.claims());
    described(await client.userinfo(tokens));
    tokens = await client.refresh(tokens);
    assert.equal((await client.introspect(tokens.access_token)).active, true);
    await out(browser, client.endSessionUrl({ id_token_hint: tokens, post_logout_redirect_uri: bye }), to, () => client.refresh(tokens));
  },

  async "openid-client 6"() {
    const browser = await new Browser().signIn();
    const config = await v6.discovery(new URL(issuer), id, secret, undefined, { execute: [v6.allowInsecureRequests] }); // http, on this machine
    const pkceCodeVerifier = v6.randomPKCECodeVerifier();
    const expectedState = v6.randomState();
    const to = v6.buildAuthorizationUrl(config, {
      redirect_uri: redirect, scope, state: expectedState,
      code_challenge: await v6.calculatePKCECodeChallenge(pkceCodeVerifier), code_challenge_method: "S256",
    });
    let tokens = await v6.authorizationCodeGrant(config, new URL(await browser.go(to)), { pkceCodeVerifier, expectedState });
    const { sub } = tokens.claims();
    described(await v6.fetchUserInfo(config, tokens.access_token, sub));
    tokens = await v6.refreshTokenGrant(config, tokens.refresh_token);
    assert.equal(tokens.claims().sub, sub);
    await out(browser, v6.buildEndSessionUrl(config, { id_token_hint: tokens.id_token, post_logout_redirect_uri: bye }), to, () => v6.refreshTokenGrant(config, tokens.refresh_token));
  },

  async "oidc-client-ts"() { // of pages, without a secret
    const browser = await new Browser().signIn();
    let to;
    const navigator = { prepare: async () => ({ navigate: async ({ url }) => { to = url; }, close() {} }) }; // in place of window.location
    const manager = new UserManager({ authority: issuer, client_id: browserId, redirect_uri: redirect, post_logout_redirect_uri: bye, scope, loadUserInfo: true }, navigator);
    await manager.signinRedirect();
    const authorization = to;
    const user = await manager.signinRedirectCallback(await browser.go(to));
    described(user.profile);
    const refreshed = await manager.signinSilent();
    assert.notEqual(refreshed.refresh_token, user.refresh_token);
    await manager.signoutRedirect();
    await manager.storeUser(refreshed);
    await out(browser, to, authorization, () => manager.signinSilent());
  },
};

for (const [name, run] of Object.entries(clients)) {
  try {
    await run();
  } catch (error) {
    console.error(`${name}:`, error);
    process.exit(1);
  }
  console.log(`ok ${name}`);
}
process.exit(); // a client goes on refreshing

/* The token of this tab. What the page has read belongs to the token that has read it, so a module that keeps data
 * outside a view deletes them when `access` has the event 'change'. The event 'rights' means that the token is the same, but
 * its permissions have changed (scope.js). */

/* It is kept for this tab only, and is never part of an address. Other paths of a proxy may lead to other clusters. */
const tokenName = () => 'token' + location.pathname.slice(0, -1);

class Access extends EventTarget {
  /** Why no request is sent until the user has entered a token, or ''. A node blocks an address that keeps sending a bad token. */
  refusal = '';

  get token() {
    return sessionStorage.getItem(tokenName()) ?? '';
  }

  /** @param {string} token
   * @param {string} refusal */
  use(token, refusal = '') {
    sessionStorage.setItem(tokenName(), token);
    this.refusal = refusal;
    this.dispatchEvent(new Event('change'));
  }

  /** The node has answered 401 to a request with this token. The tab may have another one by now.
   * @param {string} token */
  reject(token) {
    if (token === this.token && !this.refusal)
      this.use('', token ? 'The cluster rejected your token.' : 'This cluster requires a token.');
  }
}

export const access = new Access();

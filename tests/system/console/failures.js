/* browser.py adds this script to each page. It keeps each failed request and each exception in `unexplained` until the page shows
 * a message. */

'use strict';

{
  /* These are no failures: the page has asked in order to find out, and continues in another way. */
  const ANSWERS = [
    [404, /^\.\/(kv|txn|ttl|leases\/)/], // there is no such key or lease
    [409, /^\.\/ttl/], // the upgrade is not finished
    [412, /^\.\/kv\?key=/], // another client has changed the key
    [410, /^\.\/(kv|watch|usage)/], // the history begins later
    [413, /^\.\/(txn|kv\?(prefix|start)=)/], // it must be done in smaller steps
    [403, /^\.\/(leases\/|locks$)/], // the token may know only the id of the lease, or only some locks
    [403, /^\.\/kv\?start=/], // the token may not read what lies between two keys
    [403, /^\.\/watch\?.*&prefix=&keys_only/], // or all keys, so a revision is shown without its time
  ];
  const unexplained = window.unexplained = [];

  const hasMessage = () => [...document.querySelectorAll('.problem, .notice.error')]
    .some(element => element.textContent && element.checkVisibility());

  const look = () => {
    if (unexplained.length && hasMessage())
      unexplained.length = 0;
  };

  const add = text => {
    unexplained.push(text);
    look();
  };

  const realFetch = fetch;
  window.fetch = async (target, options) => {
    if (!target.startsWith('./')) // a test has sent it
      return realFetch(target, options);
    const {hash} = location;
    const fail = text => hash === location.hash && add(`${target}: ${text}`); // otherwise the user no longer waits for it
    try {
      const response = await realFetch(target, options);
      const isAnswer = ANSWERS.some(([status, pattern]) => status === response.status && pattern.test(target));
      const isOvertaken = () => {
        const token = sessionStorage.getItem('token'); // the tab may have a new one by now
        return response.status === 401 && token && options.headers.Authorization !== `Bearer ${token}`;
      };
      if (!response.ok && !isAnswer) // the page needs the body for its message, so it sees the status only after that
        await response.clone().arrayBuffer().finally(() => isOvertaken() || fail(response.status));
      return response;
    } catch (error) {
      if (error.name !== 'AbortError')
        fail(error.message);
      throw error;
    }
  };
  addEventListener('error', ({message}) => add(message));
  addEventListener('unhandledrejection', ({reason}) => add(String(reason)));
  new MutationObserver(look).observe(document, {subtree: true, childList: true, attributes: true, characterData: true});
}

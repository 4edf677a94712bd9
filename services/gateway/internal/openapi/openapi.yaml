# The source of openapi.json and docs/reference/http.md. Run `make reference` after you change it.
# The tests treat an object with `properties` as closed, so every field that the server sends must be listed.
openapi: 3.1.0
info:
  title: KalamDB HTTP API
  version: v1
  description: >-
    KalamDB is a database for chat and AI history. Request bodies are JSON with `Content-Type: application/json`, and
    the server rejects unknown fields. Later versions may add fields to responses.
  license: {name: Apache 2.0, identifier: Apache-2.0}
servers:
  - {url: /, description: The server that sent this document.}
security: [{bearer: []}, {basic: []}]
tags:
  - {name: SQL, description: These routes run SQL statements and append text to a row.}
  - {name: Accounts and tokens, description: 'These routes create accounts, and issue and revoke tokens.'}
  - name: API keys
    description: >-
      An API key is a credential for an account with the role `service` or `dba`. Each key can be revoked separately.
      Only the roles `dba` and `system` can manage keys.
  - name: Identity providers
    description: These routes sign users in through the providers that the setting `auth.oidc` lists.
  - name: Topics
    description: These routes let workers consume the messages of a topic. They need the role `service`, `dba` or `system`.
  - {name: Exports, description: An export is a ZIP archive of one user's rows.}
  - {name: WebSocket, description: These routes open a WebSocket for live queries.}
  - {name: Server information, description: These routes describe the server and report its health.}
  - name: Operations port
    description: >-
      These routes are served on `server.ops_port` (8082), not on the client port. They have no authentication, so
      keep that port private.

paths:
  /v1/api/sql:
    post:
      tags: [SQL]
      operationId: executeSql
      summary: Run SQL
      description: >-
        Runs one or more SQL statements and returns each row as an array. Statements run in order, and each one commits
        separately unless the text wraps them in `BEGIN` and `COMMIT`. If a statement fails, the later ones do not run.
      parameters: &sqlParameters
        - name: format
          in: query
          description: >-
            Overrides the route's format of results and errors: `arrays` is the format of `/v1/api/sql`, and `objects`
            is the format of `/api/sql`.
          schema: {type: string, enum: [arrays, objects]}
        - name: Idempotency-Key
          in: header
          description: >-
            A unique string of up to 255 bytes that makes a retry safe. For five minutes, a request with the same key
            does not write again.
          schema: {type: string, maxLength: 255}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SqlRequest'}
            example: {sql: 'SELECT id, body FROM chat.messages WHERE room = $1 LIMIT $2', params: [lobby, 20]}
          multipart/form-data:
            schema: {$ref: '#/components/schemas/SqlForm'}
      responses:
        '200':
          description: Every statement succeeded.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SqlResponse'}
              example:
                status: success
                results:
                  - schema:
                      - {name: id, data_type: BigInt, index: 0, flags: [pk, nn]}
                      - {name: body, data_type: Text, index: 1}
                    rows: [['1', Hello]]
                    row_count: 1
                    as_user: alice
                took: 0.481
        '400': {$ref: '#/components/responses/SqlError', description: 'The request is invalid, or a statement failed.'}
        '401': {$ref: '#/components/responses/SqlError', description: 'The credential is missing, wrong or expired.'}
        '403': {$ref: '#/components/responses/SqlError', description: The account lacks a privilege.}
        '413': {$ref: '#/components/responses/SqlError', description: The body exceeds `rate_limit.request_body_limit_bytes`.}
        '415': {$ref: '#/components/responses/SqlError', description: The `Content-Type` is not supported.}
        default: {$ref: '#/components/responses/SqlError'}
  /api/sql:
    post:
      tags: [SQL]
      operationId: executeSqlLegacy
      summary: Run SQL (legacy API)
      description: >-
        Runs SQL like `/v1/api/sql`, but returns each row as an object. BIGINT and DECIMAL values are JSON numbers here,
        which JavaScript rounds above 2^53.
      parameters: *sqlParameters
      requestBody: &legacyRequest
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SqlRequest'}
          multipart/form-data:
            schema: {$ref: '#/components/schemas/SqlForm'}
      responses: &legacyResponses
        '200':
          description: Every statement succeeded.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/LegacySqlResponse'}
        '400': {$ref: '#/components/responses/LegacySqlError', description: 'The request is invalid, or a statement failed.'}
        '401': {$ref: '#/components/responses/LegacySqlError', description: 'The credential is missing, wrong or expired.'}
        '403': {$ref: '#/components/responses/LegacySqlError', description: The account lacks a privilege.}
        '404': {$ref: '#/components/responses/LegacySqlError', description: 'A table, namespace or user does not exist.'}
        '409': {$ref: '#/components/responses/LegacySqlError', description: 'A name or key already exists, or a transaction conflicted.'}
        default: {$ref: '#/components/responses/LegacySqlError'}
  /api/v1/query:
    post:
      tags: [SQL]
      operationId: executeSqlLegacyAlias
      summary: Run SQL (alias of /api/sql)
      description: This route is an alias of `/api/sql`.
      parameters: *sqlParameters
      requestBody: *legacyRequest
      responses: *legacyResponses
  /v1/api/append:
    post:
      tags: [SQL]
      operationId: append
      summary: Append text to a column
      description: >-
        Appends text to a TEXT column of an existing row, for example the next tokens of a model's answer. The server
        responds when the text is stored.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/AppendRequest'}
            example: {table: chat.messages, key: {id: '1'}, column: body, at: 0, text: Hel}
      responses:
        '200':
          description: The text is stored, or a reader has stopped the answer.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/AppendResponse'}
              example: {length: 3, position: '250420880578969600'}
        '400': {$ref: '#/components/responses/SqlError', description: 'The request is invalid, or the text is too long.'}
        '404': {$ref: '#/components/responses/SqlError', description: The table or the row does not exist.}
        '409': {$ref: '#/components/responses/SqlError', description: 'The stored text does not fit `at` or `end`, or a newer writer has begun.'}
        default: {$ref: '#/components/responses/SqlError'}

  /v1/api/auth/signup:
    post:
      tags: [Accounts and tokens]
      operationId: signUp
      summary: Sign up
      description: >-
        Lets a visitor create an account with the role `user`, and signs the account in like `login`. The route is
        disabled unless `auth.allow_signup` is set. The email address is not verified, so the server stores it as
        `unverified_email` in the account's metadata and `user.email` is null.
      security: []
      requestBody: &newAccount
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NewAccount'}
            example: {user: alice, password: secret-enough, email: alice@example.com}
      responses:
        '200': {$ref: '#/components/responses/Login'}
        '400': {$ref: '#/components/responses/AuthError', description: 'The name is invalid, or the password is too weak.'}
        '403': {$ref: '#/components/responses/AuthError', description: Sign-up is disabled.}
        '409': {$ref: '#/components/responses/AuthError', description: The name is taken.}
        '429': {$ref: '#/components/responses/AuthError', description: A sign-up rate limit was reached.}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/users:
    post:
      tags: [Accounts and tokens]
      operationId: createUser
      summary: Create an account for an end user
      description: >-
        Lets a backend create an account with a password and the role `user`. The caller needs the role `service`,
        `dba` or `system`.
      requestBody: *newAccount
      responses:
        '200':
          description: The account was created.
          content:
            application/json:
              schema:
                type: object
                required: [user]
                properties:
                  user: {$ref: '#/components/schemas/User'}
        '400': {$ref: '#/components/responses/AuthError', description: 'The name is invalid, or the password is too weak.'}
        '403': {$ref: '#/components/responses/AuthError', description: The caller has the role `user`.}
        '409': {$ref: '#/components/responses/AuthError', description: The name is taken.}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/login:
    post:
      tags: [Accounts and tokens]
      operationId: login
      summary: Sign in with a password
      description: >-
        Exchanges a user name and password for an access token and a refresh token. The response also sets both tokens
        as the HttpOnly cookies `kalamdb_auth` and `kalamdb_refresh`. Only the routes `me`, `refresh` and `logout`
        accept these cookies.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [password]
              oneOf: [{required: [user]}, {required: [username]}]
              properties:
                user: {type: string, maxLength: 255, description: The user name. Send either `user` or `username`.}
                username: {type: string, maxLength: 255, description: An alias of `user`.}
                password: {type: string, maxLength: 1024, description: The password.}
            example: {user: alice, password: secret-enough}
      responses:
        '200': {$ref: '#/components/responses/Login'}
        '401': {$ref: '#/components/responses/AuthError', description: 'The name or password is wrong, or the account is locked.'}
        '428': {$ref: '#/components/responses/AuthError', description: The server needs its initial setup.}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/refresh:
    post:
      tags: [Accounts and tokens]
      operationId: refresh
      summary: Renew the tokens
      description: >-
        Exchanges a refresh token for a new pair of tokens. Always keep the new refresh token, because the old one may
        be single-use.
      security: [{refreshToken: []}, {refreshCookie: []}]
      responses:
        '200': {$ref: '#/components/responses/Login'}
        '401': {$ref: '#/components/responses/AuthError', description: 'The refresh token is missing, expired or revoked.'}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/logout:
    post:
      tags: [Accounts and tokens]
      operationId: logout
      summary: Sign out
      description: Revokes all tokens of the account on all devices and clears the cookies. API keys stay valid.
      security: &session [{bearer: []}, {basic: []}, {accessCookie: []}]
      responses:
        '200': {$ref: '#/components/responses/Confirmation', description: The tokens are revoked.}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/me:
    get:
      tags: [Accounts and tokens]
      operationId: currentUser
      summary: Get the current account
      description: Returns the account that the credential belongs to.
      security: *session
      responses:
        '200':
          description: The credential is valid.
          content:
            application/json:
              schema:
                type: object
                required: [user, admin_ui_access]
                properties:
                  user: {$ref: '#/components/schemas/User'}
                  admin_ui_access: {$ref: '#/components/schemas/AdminAccess'}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/token:
    post:
      tags: [Accounts and tokens]
      operationId: issueUserToken
      summary: Issue a token for an end user
      description: >-
        Issues a short-lived access token that a backend can hand to a user's browser. The caller needs the role
        `service`, `dba` or `system`, and the target account must have the role `user`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [user]
              properties:
                user: {type: string, description: The account that the token is for.}
                expires_in: {type: integer, minimum: 1, description: 'The lifetime in seconds, from 30 up to `auth.jwt_expiry`. The default is 900.'}
                create: {type: boolean, description: 'Creates the account, without a password, if it does not exist.'}
            example: {user: alice, expires_in: 900, create: true}
      responses:
        '200':
          description: The token was issued.
          content:
            application/json:
              schema:
                type: object
                required: [user, access_token, expires_at, expires_in]
                properties:
                  user: {$ref: '#/components/schemas/User'}
                  access_token: {$ref: '#/components/schemas/AccessToken'}
                  expires_at: {$ref: '#/components/schemas/AccessExpiry'}
                  expires_in: {type: integer, description: The lifetime in seconds.}
        '403': {$ref: '#/components/responses/AuthError', description: The caller or the target account has the wrong role.}
        '404': {$ref: '#/components/responses/AuthError', description: The account does not exist.}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/status:
    get:
      tags: [Accounts and tokens]
      operationId: setupStatus
      summary: Check whether setup is needed
      description: Reports whether `root` still has no password. Only clients on the server's machine can call it.
      security: []
      responses:
        '200':
          description: The state of the setup.
          content:
            application/json:
              schema:
                type: object
                required: [needs_setup, message]
                properties:
                  needs_setup: {type: boolean, description: True if `root` has no password.}
                  message: {type: string, description: The same state as a sentence.}
        '403': {$ref: '#/components/responses/AuthError', description: The client is on another machine.}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/setup:
    post:
      tags: [Accounts and tokens]
      operationId: setup
      summary: Run the initial setup
      description: >-
        Sets the password of `root` and creates a first account with the role `dba`. It works only while `root` has no
        password. The `kalamdb` program gives `root` a password at its first start, so you normally do not need this
        route. The client must be on the server's machine unless `auth.allow_remote_setup` is set.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [password, root_password]
              properties:
                user: {type: string, description: The name of the new account. Send either `user` or `username`.}
                username: {type: string, description: An alias of `user`.}
                password: {type: string, description: The password of the new account.}
                root_password: {type: string, description: The new password of `root`.}
                email: {type: string, description: The email address of the new account.}
      responses:
        '200':
          description: The setup is complete.
          content:
            application/json:
              schema:
                type: object
                required: [user, message]
                properties:
                  user: {$ref: '#/components/schemas/User'}
                  message: {type: string, description: A confirmation.}
        '409': {$ref: '#/components/responses/AuthError', description: '`root` already has a password.'}
        default: {$ref: '#/components/responses/AuthError'}

  /v1/api/auth/keys:
    post:
      tags: [API keys]
      operationId: createApiKey
      summary: Create an API key
      description: Creates an API key. Only this response contains the key, because the server stores a hash.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [user, name]
              properties:
                user: {type: string, description: The account that the key authenticates.}
                name: {type: string, description: A name that is unique among the account's keys.}
                expires_in: {type: integer, minimum: 1, description: 'The lifetime in seconds. Without it, the key is valid until it is revoked.'}
            example: {user: backend, name: worker, expires_in: 7776000}
      responses:
        '200':
          description: The key was created.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ApiKey'}
        '404': {$ref: '#/components/responses/AuthError', description: The account does not exist.}
        '409': {$ref: '#/components/responses/AuthError', description: 'The name is taken, or the account''s role cannot have keys.'}
        default: {$ref: '#/components/responses/AuthError'}
    get:
      tags: [API keys]
      operationId: listApiKeys
      summary: List API keys
      description: Lists the API keys of an account, without their secret values.
      parameters:
        - &keyOwner {name: user, in: query, required: true, description: The account., schema: {type: string}}
      responses:
        '200':
          description: The account's keys.
          content:
            application/json:
              schema:
                type: object
                required: [keys]
                properties:
                  keys: {type: array, items: {$ref: '#/components/schemas/ApiKey'}, description: One entry for each key.}
        default: {$ref: '#/components/responses/AuthError'}
    delete:
      tags: [API keys]
      operationId: revokeApiKey
      summary: Revoke an API key
      description: Revokes an API key and ends the sessions that were opened with it.
      parameters:
        - *keyOwner
        - {name: name, in: query, required: true, description: The name of the key., schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/Confirmation', description: The key is revoked.}
        '404': {$ref: '#/components/responses/AuthError', description: The account or the key does not exist.}
        default: {$ref: '#/components/responses/AuthError'}

  /v1/api/auth/login-options:
    get:
      tags: [Identity providers]
      operationId: loginOptions
      summary: List the sign-in methods
      description: Lists the configured providers, so that a page can show a button for each one.
      security: []
      responses:
        '200':
          description: The available methods.
          content:
            application/json:
              schema:
                type: object
                required: [local, oidc, providers]
                properties:
                  local:
                    type: object
                    description: Sign-in with a password.
                    properties:
                      enabled: {type: boolean, description: Always true.}
                  providers:
                    type: array
                    description: All configured providers.
                    items:
                      type: object
                      required: [name, display_name, login_endpoint, device_login]
                      properties:
                        name: {type: string, description: The value for the `provider` parameter of other routes.}
                        display_name: {type: string, description: The name to show to users.}
                        login_endpoint: {type: string, description: The path that starts a browser sign-in with this provider.}
                        device_login: {type: boolean, description: True if the provider supports the device flow.}
                  oidc: {$ref: '#/components/schemas/LegacyProvider'}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/oidc/login:
    get:
      tags: [Identity providers]
      operationId: startBrowserLogin
      summary: Start a browser sign-in
      description: >-
        Starts the authorization code flow with PKCE. Send the browser to this route. After the user has signed in, the
        browser returns to `redirect_uri` with a `code`, which you pass to `exchange-code`.
      security: []
      parameters:
        - {name: redirect_uri, in: query, required: true, description: The page to return to. It must be listed in `auth.login_redirects`., schema: {type: string}}
        - name: code_challenge
          in: query
          required: true
          description: The SHA-256 hash of a random secret (the code verifier), in base64url without padding.
          schema: {type: string, minLength: 43, maxLength: 43}
        - {name: code_challenge_method, in: query, description: The hash function., schema: {type: string, enum: [S256]}}
        - {name: provider, in: query, description: 'The provider''s name. If you omit it and there are several, the user chooses.', schema: {type: string}}
        - {name: state, in: query, description: A value that is returned to your page unchanged., schema: {type: string}}
      responses:
        '200': {$ref: '#/components/responses/Page', description: A page on which the user chooses a provider.}
        '303': {description: A redirect to the provider.}
        default: {$ref: '#/components/responses/Page'}
  /v1/api/auth/oidc/callback:
    get:
      tags: [Identity providers]
      operationId: finishBrowserLogin
      summary: Receive the provider's redirect
      description: >-
        The provider sends the browser to this route. Register its URL as the redirect URI at the provider. Your
        application does not call it.
      security: []
      parameters:
        - {name: state, in: query, required: true, description: The value that the server sent to the provider., schema: {type: string}}
        - {name: code, in: query, description: The provider's authorization code., schema: {type: string}}
        - {name: iss, in: query, description: 'The provider''s issuer, if the provider sends it.', schema: {type: string}}
        - {name: error, in: query, description: The provider's error code., schema: {type: string}}
        - {name: error_description, in: query, description: The provider's error message., schema: {type: string}}
      responses:
        '303': {description: 'A redirect to your page with `code` and `state`, or with `error` and `error_description`.'}
        default: {$ref: '#/components/responses/Page'}
  /v1/api/auth/oidc/exchange-code:
    post:
      tags: [Identity providers]
      operationId: exchangeCode
      summary: Exchange a code for tokens
      description: >-
        Exchanges the code from a browser sign-in for KalamDB tokens. The code is single-use and valid for one minute.
        The route also accepts a code that your page obtained directly from the provider.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [code, redirect_uri, code_verifier]
              properties:
                code: {type: string, description: The `code` parameter that your page received.}
                redirect_uri: {type: string, description: The same value as at the start of the sign-in.}
                code_verifier: {type: string, description: The secret from which `code_challenge` was computed.}
                provider: {type: string, description: 'For a code that came directly from a provider, its name. The default is the first provider.'}
                scopes: {$ref: '#/components/schemas/IgnoredScopes'}
      responses:
        '200': {$ref: '#/components/responses/Login'}
        '401': {$ref: '#/components/responses/AuthError', description: The code or the verifier is not valid.}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/oidc/exchange-token:
    post:
      tags: [Identity providers]
      operationId: exchangeToken
      summary: Exchange a provider's token for tokens
      description: Exchanges a token that a provider has signed for KalamDB tokens.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [token]
              properties:
                token: {type: string, description: The provider's JWT.}
                scopes: {$ref: '#/components/schemas/IgnoredScopes'}
      responses:
        '200': {$ref: '#/components/responses/Login'}
        '401': {$ref: '#/components/responses/AuthError', description: The token is not valid.}
        '503': {$ref: '#/components/responses/AuthError', description: The provider's keys are unreachable. Retry with the same token.}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/oidc/device/start:
    post:
      tags: [Identity providers]
      operationId: startDeviceLogin
      summary: Start a device sign-in
      description: >-
        Starts the device flow for a program without a browser. Show `verification_uri` and `user_code` to the user,
        and then call `device/poll`.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                provider: {type: string, description: The provider's name. The default is the first provider.}
                scopes: {$ref: '#/components/schemas/IgnoredScopes'}
            example: {provider: github}
      responses:
        '200':
          description: The sign-in has started.
          content:
            application/json:
              schema:
                type: object
                required: [device_session_id, user_code, verification_uri, verification_uri_complete, expires_in_seconds, interval_seconds]
                properties:
                  device_session_id: {type: string, description: The value to send to `device/poll`.}
                  user_code: {type: string, description: The code that the user enters.}
                  verification_uri: {type: string, description: The page on which the user enters the code.}
                  verification_uri_complete: {type: [string, 'null'], description: 'The same page with the code filled in, if the provider has one.'}
                  expires_in_seconds: {type: integer, description: The time that the user has to sign in.}
                  interval_seconds: {type: integer, description: The time to wait between polls.}
        default: {$ref: '#/components/responses/AuthError'}
  /v1/api/auth/oidc/device/poll:
    post:
      tags: [Identity providers]
      operationId: pollDeviceLogin
      summary: Poll a device sign-in
      description: >-
        Checks whether the user has signed in. Poll again while the status is `pending` or `slow_down`. The account and
        the tokens are present only when the status is `authorized`.
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [device_session_id]
              properties:
                device_session_id: {type: string, description: The value from `device/start`.}
                scopes: {$ref: '#/components/schemas/IgnoredScopes'}
      responses:
        '200':
          description: The state of the sign-in.
          content:
            application/json:
              schema:
                type: object
                required: [status]
                properties:
                  status: {type: string, enum: [pending, slow_down, authorized, denied, expired], description: The state of the sign-in.}
                  interval_seconds: {type: integer, description: The time to wait before the next poll.}
                  user: {$ref: '#/components/schemas/User'}
                  admin_ui_access: {$ref: '#/components/schemas/AdminAccess'}
                  access_token: {$ref: '#/components/schemas/AccessToken'}
                  expires_at: {$ref: '#/components/schemas/AccessExpiry'}
                  refresh_token: {$ref: '#/components/schemas/RefreshToken'}
                  refresh_expires_at: {$ref: '#/components/schemas/RefreshExpiry'}
        default: {$ref: '#/components/responses/AuthError'}

  /v1/api/topics/consume:
    post:
      tags: [Topics]
      operationId: consume
      summary: Fetch messages
      description: >-
        Fetches the next messages for a consumer group. A message that is not acknowledged within
        `storage.topic_visibility_timeout` is delivered again.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [topic_id, group_id]
              properties:
                topic_id: {$ref: '#/components/schemas/TopicName'}
                group_id: {$ref: '#/components/schemas/GroupName'}
                start:
                  type: [string, object]
                  description: 'Where a new group starts: `"Latest"` (the default), `"Earliest"` or `{"Offset": n}`.'
                limit: {type: [integer, string], description: 'The maximum number of messages, from 1 to 1,000. The default is 100.'}
                timeout_seconds: {type: [integer, string], description: 'How long to wait if there is no message, at most 60. The default is 0.'}
                partition_id: {$ref: '#/components/schemas/PartitionFilter'}
            example: {topic_id: chat.tasks, group_id: assistants, timeout_seconds: 30}
      responses:
        '200':
          description: The messages. The list is empty if none arrived in time.
          content:
            application/json:
              schema:
                type: object
                required: [messages, next_offset, has_more]
                properties:
                  messages: {type: array, items: {$ref: '#/components/schemas/TopicMessage'}, description: The messages in offset order.}
                  next_offset: {type: string, description: The offset after the last message. It is informational because the server tracks the group's position.}
                  has_more: {type: boolean, description: True if more messages may be waiting.}
                  dropped: {type: integer, description: The number of messages that retention removed before the group acknowledged them.}
        '403': {$ref: '#/components/responses/TopicError', description: The account has the role `user` or can read no source of the topic.}
        '404': {$ref: '#/components/responses/TopicError', description: The topic does not exist.}
        default: {$ref: '#/components/responses/TopicError'}
  /v1/api/topics/ack:
    post:
      tags: [Topics]
      operationId: acknowledge
      summary: Acknowledge messages
      description: Marks messages as processed for a consumer group. Send either `upto_offset` or `offsets`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [topic_id, group_id]
              properties:
                topic_id: {$ref: '#/components/schemas/TopicName'}
                group_id: {$ref: '#/components/schemas/GroupName'}
                upto_offset: {type: [string, integer], description: Acknowledges this message and the earlier messages of the same response.}
                offsets: {type: array, items: {type: [string, integer]}, description: Acknowledges exactly these messages.}
                partition_id: {$ref: '#/components/schemas/PartitionFilter'}
            example: {topic_id: chat.tasks, group_id: assistants, offsets: ['250420880578969600']}
      responses:
        '200':
          description: The acknowledgement is stored.
          content:
            application/json:
              schema:
                type: object
                required: [success, acknowledged_offset]
                properties:
                  success: {type: boolean, description: Always true.}
                  acknowledged_offset: {type: string, description: The highest offset in the request.}
        '409': {$ref: '#/components/responses/TopicError', description: 'Nothing was acknowledged, and the messages will be delivered again.'}
        default: {$ref: '#/components/responses/TopicError'}

  /v1/exports/{user_id}/{export_id}:
    get:
      tags: [Exports]
      operationId: downloadExport
      summary: Download a user's data
      description: >-
        Downloads the archive at the `download_url` that `EXPORT USER DATA` returned. The URL is valid for 24 hours.
        Only that user and the roles `dba` and `system` can download it. If an error occurs during the download, the
        server closes the connection.
      parameters:
        - {name: user_id, in: path, required: true, description: The user whose rows are exported., schema: {type: string}}
        - {name: export_id, in: path, required: true, description: The ID from `EXPORT USER DATA`., schema: {type: string}}
      responses:
        '200':
          description: A ZIP archive with the user's rows of every USER and STREAM table.
          content:
            application/zip: {}
        '403': {$ref: '#/components/responses/SqlError', description: The export belongs to another user.}
        '404': {$ref: '#/components/responses/SqlError', description: The export ID is unknown or has expired.}
        default: {$ref: '#/components/responses/SqlError'}

  /v1/ws:
    get:
      tags: [WebSocket]
      operationId: openWebSocket
      summary: Open a WebSocket
      description: >-
        Upgrades the connection to a WebSocket. A client that sends no credential with this request must send an
        `authenticate` message first.
      security: &socketSecurity [{bearer: []}, {basic: []}, {}]
      parameters: &socketParameters
        - {name: token, in: query, description: An access token. Prefer the header or the `authenticate` message because proxies log URLs., schema: {type: string}}
        - {name: auth, in: query, description: '`user:password` in base64.', schema: {type: string}}
        - {name: serialization, in: query, description: The encoding of server messages., schema: {type: string, enum: [json, msgpack]}}
        - {name: compress, in: query, description: '`true` enables gzip. `false` disables it for the whole connection.', schema: {type: string, enum: ['true', 'false']}}
        - {name: compression, in: query, description: An alternative spelling of `compress`., schema: {type: string, enum: [gzip, none]}}
      responses: &socketResponses
        '101': {description: The WebSocket is open.}
        '401': {$ref: '#/components/responses/UpgradeError', description: The credential is wrong or expired.}
        '403': {$ref: '#/components/responses/UpgradeError', description: The page's origin is not in `security.cors_allowed_origins`.}
        '503': {$ref: '#/components/responses/UpgradeError', description: The gateway is stopping or has reached `websocket.sockets_max`.}
        default: {description: 'The request is not a valid WebSocket handshake, or a rate limit was reached.'}
  /ws:
    get:
      tags: [WebSocket]
      operationId: openWebSocketLegacy
      summary: Open a WebSocket (legacy API)
      description: >-
        Works like `/v1/ws`. Clients of the legacy protocol use this path and must send a credential with this request.
      security: *socketSecurity
      parameters: *socketParameters
      responses: *socketResponses

  /v1/api/openapi.json:
    get:
      tags: [Server information]
      operationId: openApiDocument
      summary: Get the OpenAPI document
      description: Returns the OpenAPI 3.1 description of all routes.
      security: []
      responses:
        '200':
          description: The document.
          content:
            application/json:
              schema: {type: object}
  /v1/api/endpoints:
    get:
      tags: [Server information]
      operationId: endpoints
      summary: Find the gRPC port
      description: Tells a client that knows only the HTTP URL on which port the same host serves gRPC and Flight SQL.
      security: []
      responses:
        '200':
          description: The server's endpoints.
          content:
            application/json:
              schema:
                type: object
                required: [cluster_id, grpc_port]
                properties:
                  cluster_id: {type: string, description: The cluster's ID. Use it to check that the gRPC port leads to the same cluster.}
                  grpc_port: {type: [integer, 'null'], description: The gRPC port. Null means that the gateway serves no gRPC.}
        default: {$ref: '#/components/responses/SqlError'}
  /health:
    get:
      tags: [Server information]
      operationId: health
      summary: Check that the server runs
      description: Reports that the server runs, and its version. Only clients on the server's machine can call it.
      security: []
      responses: &healthResponses
        '200':
          description: The server runs.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        '403': {$ref: '#/components/responses/PlainError', description: The client is on another machine.}
  /v1/api/healthcheck:
    get:
      tags: [Server information]
      operationId: healthAlias
      summary: Check that the server runs (alias of /health)
      description: This route is an alias of `/health`.
      security: []
      responses: *healthResponses
  /v1/api/cluster/health:
    get:
      tags: [Server information]
      operationId: clusterHealth
      summary: Check the cluster
      description: >-
        Reports the state of the cluster and its nodes. Clients on the server's machine need no credential. Other
        clients need the role `dba` or `system`.
      security: [{bearer: []}, {basic: []}, {}]
      responses:
        '200': {$ref: '#/components/responses/ClusterHealth', description: The cluster is healthy or degraded.}
        '403': {$ref: '#/components/responses/PlainError', description: The client is remote and not an administrator.}
        '503': {$ref: '#/components/responses/ClusterHealth', description: A shard or the catalog has no leader.}

  /healthz:
    servers: &operationsPort [{url: 'http://localhost:8082', description: The operations port.}]
    get:
      tags: [Operations port]
      operationId: liveness
      summary: Liveness probe
      description: Succeeds while the process runs, even if it cannot reach other nodes.
      security: []
      responses: &liveResponses
        '200': {$ref: '#/components/responses/Probe', description: The process runs.}
  /live:
    servers: *operationsPort
    get:
      tags: [Operations port]
      operationId: livenessAlias
      summary: Liveness probe (alias of /healthz)
      description: This route is an alias of `/healthz`.
      security: []
      responses: *liveResponses
  /readyz:
    servers: *operationsPort
    get:
      tags: [Operations port]
      operationId: readiness
      summary: Readiness probe
      description: Succeeds when the node can serve requests. Use it for load balancers.
      security: []
      responses: &readyResponses
        '200': {$ref: '#/components/responses/Probe', description: The node is ready.}
        '503': {$ref: '#/components/responses/Probe', description: The node is not ready.}
  /ready:
    servers: *operationsPort
    get:
      tags: [Operations port]
      operationId: readinessAlias
      summary: Readiness probe (alias of /readyz)
      description: This route is an alias of `/readyz`.
      security: []
      responses: *readyResponses
  /metrics:
    servers: *operationsPort
    get:
      tags: [Operations port]
      operationId: metrics
      summary: Prometheus metrics
      description: Returns the metrics of this process.
      security: []
      responses:
        '200': {description: The metrics in the Prometheus text format., content: {text/plain: {}}}
  /debug/pprof/:
    servers: *operationsPort
    get:
      tags: [Operations port]
      operationId: profileIndex
      summary: List the Go profiles
      description: >-
        Lists the profiles of Go's `net/http/pprof`. Each one is served below this path, for example
        `/debug/pprof/heap`.
      security: []
      responses:
        '200': {description: The list of profiles., content: {text/html: {}}}
  /debug/pprof/cmdline:
    servers: *operationsPort
    get:
      tags: [Operations port]
      operationId: commandLine
      summary: Get the command line
      description: Returns the command line of the process.
      security: []
      responses:
        '200': {description: 'The arguments, separated by NUL bytes.', content: {text/plain: {}}}
  /debug/pprof/profile:
    servers: *operationsPort
    get:
      tags: [Operations port]
      operationId: cpuProfile
      summary: Record a CPU profile
      description: Records a CPU profile for `go tool pprof`.
      security: []
      parameters:
        - {name: seconds, in: query, description: The duration. The default is 30., schema: {type: integer}}
      responses:
        '200': {description: The profile., content: {application/octet-stream: {}}}
  /debug/pprof/symbol:
    servers: *operationsPort
    get:
      tags: [Operations port]
      operationId: symbols
      summary: Look up symbols
      description: Maps program counters to function names for `go tool pprof`.
      security: []
      responses:
        '200': {description: The symbols., content: {text/plain: {}}}
  /debug/pprof/trace:
    servers: *operationsPort
    get:
      tags: [Operations port]
      operationId: executionTrace
      summary: Record an execution trace
      description: Records an execution trace for `go tool trace`.
      security: []
      parameters:
        - {name: seconds, in: query, description: The duration. The default is 1., schema: {type: number}}
      responses:
        '200': {description: The trace., content: {application/octet-stream: {}}}

components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, description: a bearer token}
    basic: {type: http, scheme: basic, description: HTTP Basic}
    refreshToken: {type: http, scheme: bearer, description: the refresh token as a bearer token}
    accessCookie: {type: apiKey, in: cookie, name: kalamdb_auth, description: the cookie `kalamdb_auth`}
    refreshCookie: {type: apiKey, in: cookie, name: kalamdb_refresh, description: the cookie `kalamdb_refresh`}

  responses:
    SqlError:
      description: Any other error.
      headers: &retryAfter
        Retry-After: {description: 'With status 429 and 503, the seconds to wait before a retry.', schema: {type: integer}}
      content: {application/json: {schema: {$ref: '#/components/schemas/SqlError'}}}
    LegacySqlError:
      description: Any other error.
      headers: *retryAfter
      content: {application/json: {schema: {$ref: '#/components/schemas/LegacySqlError'}}}
    AuthError:
      description: Any other error.
      headers: *retryAfter
      content: {application/json: {schema: {$ref: '#/components/schemas/AuthError'}}}
    TopicError:
      description: Any other error.
      headers: *retryAfter
      content: {application/json: {schema: {$ref: '#/components/schemas/TopicError'}}}
    UpgradeError:
      description: The server refused the WebSocket.
      content: {application/json: {schema: {$ref: '#/components/schemas/UpgradeError'}}}
    PlainError:
      description: The server refused the request.
      content: {application/json: {schema: {$ref: '#/components/schemas/PlainError'}}}
    Page:
      description: An error page for the user.
      content: {text/html: {}}
    Login:
      description: The user is signed in.
      content: {application/json: {schema: {$ref: '#/components/schemas/Login'}}}
    Confirmation:
      description: The request succeeded.
      content: {application/json: {schema: {$ref: '#/components/schemas/Confirmation'}}}
    ClusterHealth:
      description: The state of the cluster.
      content: {application/json: {schema: {$ref: '#/components/schemas/ClusterHealth'}}}
    Probe:
      description: The state of the node.
      content: {application/json: {schema: {$ref: '#/components/schemas/Probe'}}}

  schemas:
    SqlRequest:
      type: object
      description: The JSON body of a SQL request.
      required: [sql]
      properties:
        sql: {type: string, description: 'One statement, or several separated by semicolons.'}
        params:
          type: [array, 'null']
          maxItems: 65535
          items: {type: [string, number, boolean, 'null', array]}
          description: The values of `$1`, `$2` and so on. A request with parameters can contain only one statement.
        namespace_id: {type: [string, 'null'], description: The namespace of unqualified table names. The default is `default`.}
        consistency:
          type: [string, 'null']
          enum: [linearizable, leader, stale, null]
          description: >-
            How current a read must be. The default, `linearizable`, sees every acknowledged write. `leader` skips the
            leadership check, and `stale` lets any recent replica respond.
        max_staleness_ms:
          type: [integer, 'null']
          minimum: 0
          description: The maximum age of the data in milliseconds. It is required with `stale` and not allowed otherwise.
    SqlForm:
      type: object
      description: A SQL request as a multipart form. File uploads are not supported.
      required: [sql]
      properties:
        sql: {type: string, description: The same as in the JSON body.}
        params: {type: string, description: The parameters as the text of a JSON array.}
        namespace_id: {type: string, description: The same as in the JSON body.}
        consistency: {type: string, description: The same as in the JSON body.}
        max_staleness_ms: {type: string, description: The same as in the JSON body.}
    SqlResponse:
      type: object
      description: The response to a successful SQL request.
      required: [status, results, took]
      properties:
        status: {type: string, enum: [success], description: The outcome.}
        results: {type: array, items: {$ref: '#/components/schemas/StatementResult'}, description: 'One result for each statement, in order.'}
        took: {$ref: '#/components/schemas/Took'}
    StatementResult:
      type: object
      description: The result of one statement.
      required: [schema, row_count, as_user]
      properties:
        schema: {type: array, items: {$ref: '#/components/schemas/Column'}, description: The columns. The list is empty if the statement returns no rows.}
        rows: {type: array, items: {type: array}, description: The rows. Each row has its values in the order of `schema`.}
        row_count: {type: integer, description: The number of rows that were returned or changed.}
        message: {type: string, description: 'A confirmation for people, such as `Inserted 1 row(s)`.'}
        as_user: {type: string, description: The account that the statement ran as.}
        truncated: {$ref: '#/components/schemas/Truncated'}
        durability: {$ref: '#/components/schemas/Durability'}
        position: {$ref: '#/components/schemas/Position'}
    Column:
      type: object
      description: One column of a result.
      required: [name, data_type, index]
      properties:
        name: {type: string, description: The column's name.}
        data_type:
          type: [string, object]
          description: >-
            The type: `Boolean`, `SmallInt`, `Int`, `BigInt`, `Float`, `Double`, `Text`, `Bytes`, `Json`, `Timestamp`,
            `DateTime`, `Date`, `Time`, `Uuid`, `File`, `{"Decimal":{"precision":10,"scale":2}}`, `{"Embedding":384}`,
            `{"Enum":"app.mood"}`, or an array of another type, such as `{"Array":"Text"}`.
        index: {type: integer, description: 'The column''s position in a row, from 0.'}
        flags: {type: array, items: {type: string, enum: [pk, nn, uq]}, description: '`pk` means primary key, `nn` NOT NULL, and `uq` unique.'}
        labels: {type: array, items: {type: string}, description: 'The labels of an enum, or of the enum in an array, in their order.'}
    SqlError:
      type: object
      description: An error of the SQL, append and export routes.
      required: [status, results, took, error]
      properties:
        status: {type: string, enum: [error], description: The outcome.}
        results: {type: array, maxItems: 0, description: 'Always empty, even if earlier statements of the request have committed.'}
        took: {$ref: '#/components/schemas/Took'}
        error:
          type: object
          description: The error.
          required: [code, message, retryable]
          properties:
            code: {type: string, description: 'A coarse error code, such as `SQL_EXECUTION_ERROR`. Prefer `reason`.'}
            message: {type: string, description: 'A description for people. If a statement failed while it ran, it starts with `Statement 1 failed:`.'}
            details: {type: string, description: 'The SQL text. Only administrators get it, and only if it cannot contain a secret.'}
            reason: {$ref: '#/components/schemas/Reason'}
            sqlstate: {$ref: '#/components/schemas/SqlState'}
            retryable: {$ref: '#/components/schemas/Retryable'}
            line: {$ref: '#/components/schemas/ErrorLine'}
            column: {$ref: '#/components/schemas/ErrorColumn'}
            position: {$ref: '#/components/schemas/ErrorOffset'}
    LegacySqlResponse:
      type: object
      description: The response of the legacy API to a successful SQL request.
      required: [status]
      properties:
        status: {type: string, enum: [success, subscription_required], description: The outcome. `SUBSCRIBE TO` returns `subscription_required`.}
        results:
          type: array
          items: {type: object}
          description: >-
            For one statement, its rows as objects. For several statements, one object for each, with `command` (such
            as `SELECT`) and the fields of this table except `status` and `took_ms`.
        message: {type: string, description: A confirmation for people.}
        rows_affected: {type: [integer, 'null'], description: 'The number of rows that INSERT, UPDATE or DELETE changed. It is null for a query.'}
        truncated: {$ref: '#/components/schemas/Truncated'}
        durability: {$ref: '#/components/schemas/Durability'}
        position: {$ref: '#/components/schemas/Position'}
        took_ms: {$ref: '#/components/schemas/TookMs'}
        ws_url: {type: string, description: 'For `SUBSCRIBE TO`, the URL of the WebSocket.'}
        subscription: {type: object, description: 'For `SUBSCRIBE TO`, the `subscription` object to send in a `subscribe` message.'}
    LegacySqlError:
      type: object
      description: An error of the legacy API.
      required: [status, error, error_type, took_ms, retryable]
      properties:
        status: {type: string, enum: [error], description: The outcome.}
        error: {$ref: '#/components/schemas/ErrorMessage'}
        error_type: {type: string, description: 'A coarse error code, such as `InvalidSql`. Prefer `reason`.'}
        took_ms: {$ref: '#/components/schemas/TookMs'}
        statement: {type: integer, description: The number of the statement that failed. It is omitted for the first statement.}
        reason: {$ref: '#/components/schemas/Reason'}
        sqlstate: {$ref: '#/components/schemas/SqlState'}
        retryable: {$ref: '#/components/schemas/Retryable'}
        line: {$ref: '#/components/schemas/ErrorLine'}
        column: {$ref: '#/components/schemas/ErrorColumn'}
        position: {$ref: '#/components/schemas/ErrorOffset'}
    AppendRequest:
      type: object
      description: The text to append, and the row and column that receive it.
      required: [table, key, column]
      properties:
        table: {type: string, description: 'The table, as `namespace.table` or as a name in `namespace_id`.'}
        namespace_id: {type: string, description: The namespace of an unqualified table name.}
        key: {type: object, description: 'The primary key of the row, as column names and values.'}
        column: {type: string, description: The TEXT column. NULL counts as an empty string.}
        text: {type: string, description: 'The text to append, at most 1 MiB. An empty text only renews the lease.'}
        at:
          type: integer
          minimum: 0
          description: >-
            The offset of the text in Unicode code points. With an offset, a retry does not append twice.
            Without one, the text goes to the end.
        status:
          type: string
          description: >-
            The name of a TEXT column in which the server records the state of the answer: `streaming`, `done`,
            `stopped` or `interrupted`.
        begin: {type: boolean, description: Starts a new answer even if the status is `stopped`.}
        lease_seconds:
          type: integer
          maximum: 3600
          description: The time without a request after which the status becomes `interrupted`. The default is 30.
        end: {type: string, enum: [done, stopped, interrupted], description: Ends the answer with this status. It requires `status`.}
        writer:
          type: string
          description: >-
            The token from the response to `begin`. If a newer writer has begun since, the request fails with
            `Conflict`. It requires `status`.
        as_user: {type: string, description: 'The owner of the row. Only the roles `service`, `dba` and `system` can set it.'}
    AppendResponse:
      type: object
      description: The result of an append.
      required: [length]
      properties:
        length: {type: integer, description: 'The length of the column''s value now, in code points.'}
        position: {$ref: '#/components/schemas/Position'}
        writer: {type: string, description: 'In the response to `begin`, the token to send as `writer` in later requests.'}
        stopped: {type: boolean, description: True if a reader has stopped the answer. The text was not appended.}
    NewAccount:
      type: object
      description: The account to create.
      required: [password]
      oneOf: [{required: [user]}, {required: [username]}]
      properties:
        user: {type: string, description: The user name. Send either `user` or `username`.}
        username: {type: string, description: An alias of `user`.}
        password: {type: string, description: The password.}
        email: {type: string, description: The email address.}
    Login:
      type: object
      description: The account and the tokens after a sign-in.
      required: [user, admin_ui_access, access_token, expires_at, refresh_token, refresh_expires_at]
      properties:
        user: {$ref: '#/components/schemas/User'}
        admin_ui_access: {$ref: '#/components/schemas/AdminAccess'}
        access_token: {$ref: '#/components/schemas/AccessToken'}
        expires_at: {$ref: '#/components/schemas/AccessExpiry'}
        refresh_token: {$ref: '#/components/schemas/RefreshToken'}
        refresh_expires_at: {$ref: '#/components/schemas/RefreshExpiry'}
    User:
      type: object
      description: An account.
      required: [id, role, email, created_at, updated_at]
      properties:
        id: {type: string, description: The user name.}
        role: {type: string, enum: [user, service, dba, system], description: The account's role.}
        email: {type: [string, 'null'], description: The email address.}
        created_at: {type: string, format: date-time, description: When the account was created.}
        updated_at: {type: string, format: date-time, description: When the account was last changed.}
    ApiKey:
      type: object
      description: An API key.
      required: [user, name, created_at, created_by, expires_at]
      properties:
        key: {type: string, description: The secret value. It is present only when the key is created.}
        user: {type: string, description: The account that the key authenticates.}
        name: {type: string, description: The key's name.}
        created_at: {type: string, format: date-time, description: When the key was created.}
        created_by: {type: string, description: The administrator who created the key.}
        expires_at: {type: [string, 'null'], format: date-time, description: When the key expires. Null means never.}
    LegacyProvider:
      type: object
      description: The first OpenID Connect provider, in the form that legacy clients read.
      required: [enabled]
      properties:
        enabled: {type: boolean, description: False if there is no such provider. The other fields are then omitted.}
        display_name: {type: string, description: The name to show to users.}
        issuer: {type: string, description: The provider's issuer URL.}
        client_id: {type: string, description: The server's client ID at the provider.}
        scopes: {type: array, items: {type: string}, description: The scopes to request.}
        authorization_endpoint: {type: string, description: The provider's authorization URL. URLs are omitted while the provider is unreachable.}
        token_endpoint: {type: string, description: The provider's token URL.}
        device_authorization_endpoint: {type: string, description: The provider's URL for the device flow.}
        cli_redirect_uri: {type: string, description: 'The redirect URI for command-line clients, if `auth.login_redirects` allows it.'}
        device_flow:
          type: object
          description: Support for the device flow.
          properties:
            direct_provider: {type: boolean, description: True if a client can run the flow with the provider.}
            direct_supported: {type: boolean, description: An alias of `direct_provider`.}
            server_brokered: {type: boolean, description: True if a client can run the flow through this server.}
            broker_supported: {type: boolean, description: An alias of `server_brokered`.}
            device_authorization_endpoint: {type: string, description: The provider's URL for the device flow.}
            broker_start_endpoint: {type: string, description: The path of `device/start`.}
            broker_poll_endpoint: {type: string, description: The path of `device/poll`.}
    AuthError:
      type: object
      description: An error of the routes below `/v1/api/auth`.
      required: [error, message]
      properties:
        error:
          type: string
          description: The error code.
          enum: [invalid_request, invalid_user, weak_password, unauthorized, account_locked, forbidden, signup_disabled, not_found,
            user_not_found, user_exists, already_configured, setup_required, rate_limited, unavailable, internal_error]
        message: {$ref: '#/components/schemas/ErrorMessage'}
    TopicMessage:
      type: object
      description: One message of a topic. It describes a change to one row.
      required: [topic_id, partition_id, offset, payload, key, timestamp_ms, op]
      properties:
        topic_id: {$ref: '#/components/schemas/TopicName'}
        partition_id: {type: integer, description: The topic's partition.}
        offset: {type: string, description: 'The message''s offset, a 64-bit integer. Offsets increase but have gaps.'}
        payload: {type: string, contentEncoding: base64, description: 'A JSON object with the row''s columns, in base64.'}
        types: {type: object, description: 'The `data_type` of each column in the payload, by column name. It can be absent during an upgrade.'}
        key: {type: string, description: The row's primary key. A composite key is the text of a JSON array.}
        timestamp_ms: {type: integer, description: 'The time of the change, in milliseconds since 1970.'}
        user: {type: string, description: The owner of the row. It is omitted for SHARED tables.}
        op: {type: string, enum: [Insert, Update, Delete], description: The kind of change.}
    TopicError:
      type: object
      description: An error of the topic routes.
      required: [error, code, retryable]
      properties:
        error: {$ref: '#/components/schemas/ErrorMessage'}
        code: {type: string, description: 'A coarse error code, such as `FORBIDDEN`, `NOT_FOUND`, `INVALID_INPUT` or `CONFLICT`.'}
        reason: {$ref: '#/components/schemas/Reason'}
        sqlstate: {$ref: '#/components/schemas/SqlState'}
        retryable: {$ref: '#/components/schemas/Retryable'}
    UpgradeError:
      type: object
      description: An error that prevents a WebSocket from opening.
      required: [error, message]
      properties:
        error: {type: string, description: 'A WebSocket error code in lower case, such as `auth_required`.'}
        message: {$ref: '#/components/schemas/ErrorMessage'}
    PlainError:
      type: object
      description: An error that has only a message.
      required: [error]
      properties:
        error: {$ref: '#/components/schemas/ErrorMessage'}
    Confirmation:
      type: object
      description: The response to a request that returns no data.
      required: [message]
      properties:
        message: {type: string, description: A confirmation for people.}
    Health:
      type: object
      description: The state of one server.
      required: [status, version, api_version, build_date]
      properties:
        status: {type: string, enum: [healthy], description: The state.}
        version: {type: string, description: The server's version.}
        api_version: {type: string, description: The version of the HTTP API.}
        build_date: {type: string, description: The build date. It can be empty.}
    ClusterHealth:
      type: object
      description: The state of the cluster, as the catalog's leader sees it.
      required: [status, nodes]
      properties:
        status:
          type: string
          enum: [healthy, degraded, unhealthy]
          description: '`degraded` means that nodes or replicas are missing but all data is available.'
        version: {type: string, description: The version of the responding node.}
        build_date: {type: string, description: The build date. It can be empty.}
        is_cluster_mode: {type: boolean, description: True if the cluster has more than one node.}
        cluster_id: {type: string, description: The cluster's ID.}
        node_id: {type: integer, description: The ID of the responding node.}
        is_leader: {type: boolean, description: True if the responding node leads the catalog.}
        total_groups: {type: integer, description: 'The number of Raft groups: the shards and the catalog.'}
        groups_leading: {type: integer, description: The number of groups that the responding node leads.}
        current_term: {type: integer, description: The catalog's Raft term.}
        last_applied: {type: integer, description: The index of the catalog's last applied log entry.}
        millis_since_quorum_ack: {type: integer, description: The last-contact time that the catalog's leader reports.}
        nodes:
          type: array
          description: All nodes.
          items:
            type: object
            properties:
              node_id: {type: integer, description: The node's ID.}
              role: {type: string, description: '`leader` or `follower` of the catalog for a storage node, otherwise the node''s role.'}
              status: {type: string, description: 'The node''s state, such as `active`, `draining` or `offline`.'}
              api_addr: {type: string, description: The URL at which clients reach the node.}
              is_self: {type: boolean, description: True for the responding node.}
              is_leader: {type: boolean, description: True if the node leads the catalog.}
              replication_lag: {type: integer, description: The number of log entries that the node is behind.}
              catchup_progress_pct: {type: integer, description: The percentage of log entries that the node has.}
              hostname: {type: string, description: The node's host name.}
              memory_usage_mb: {type: integer, description: The node's memory use in MiB.}
              cpu_usage_percent: {type: number, description: The node's CPU use.}
              uptime_seconds: {type: integer, description: The time since the node started.}
              uptime_human: {type: string, description: The same time as text.}
    Probe:
      type: object
      description: The result of a liveness or readiness probe.
      required: [status]
      properties:
        status: {type: string, enum: [live, ready, not ready], description: The state.}
        reason: {type: string, description: Why the node is not ready.}

    # Fields that several objects share.
    Truncated:
      type: boolean
      description: >-
        Present and true if the query produced more than `query.rows_max` rows. The response then contains only the
        first rows.
    Durability:
      type: string
      enum: [quorum, memory]
      description: 'For a write: `quorum` means on disk on a majority of replicas, and `memory` is for STREAM tables.'
    Position: {type: string, pattern: '^[0-9]+$', description: 'The position (`_seq`) of the write, a 64-bit integer as a string.'}
    Took: {type: number, description: 'The server''s processing time, in milliseconds.'}
    TookMs: {type: integer, description: 'The server''s processing time, in whole milliseconds.'}
    Reason: {type: string, description: 'The error code that all protocols share, such as `TableNotFound`.'}
    SqlState: {type: string, pattern: '^[0-9A-Z]{5}$', description: The PostgreSQL error code.}
    Retryable: {type: boolean, description: True if the same request may succeed later.}
    ErrorMessage: {type: string, description: A description of the error for people.}
    ErrorLine: {type: integer, description: 'The line of the error in the SQL text, from 1.'}
    ErrorColumn: {type: integer, description: 'The column of the error in that line, from 1.'}
    ErrorOffset: {type: integer, description: 'The character offset of the error in the SQL text, from 1.'}
    AdminAccess: {type: boolean, description: True if the role is `dba` or `system`.}
    AccessToken: {type: string, description: 'The token to send as `Authorization: Bearer`.'}
    AccessExpiry: {type: string, format: date-time, description: When the access token expires.}
    RefreshToken: {type: string, description: The token to send to `/v1/api/auth/refresh`.}
    RefreshExpiry: {type: string, format: date-time, description: When the refresh token expires.}
    IgnoredScopes: {type: [array, 'null'], items: {type: string}, description: Accepted for legacy clients and ignored.}
    TopicName: {type: string, description: 'The topic, as `namespace.name`.'}
    GroupName: {type: string, description: The consumer group. Consumers in one group share the messages.}
    PartitionFilter: {type: [integer, string, 'null'], description: Limits the request to one partition of the topic.}

{{- /* Each Secret is generated once, and then read back. Like the volumes, it outlives `helm uninstall`: the token is
stored in the data, and clients trust the CA. */ -}}
{{- $name := include "conuredb.name" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $secrets := dict -}}

{{- if not .Values.existingSecret -}}
{{- $new := dict "cluster.key" (randBytes 32 | printf "%s\n" | b64enc) "token" (printf "conure_admin_%s" (randAlphaNum 43) | b64enc) -}}
{{- $secrets = set $secrets "auth" ((lookup "v1" "Secret" $namespace (printf "%s-auth" $name)).data | default $new) -}}
{{- end -}}

{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) -}}
{{- $authority := (lookup "v1" "Secret" $namespace (printf "%s-ca" $name)).data -}}
{{- if not $authority -}}
{{- $new := genCAWithKey (printf "%s CA" $name) 7300 (genPrivateKey "ecdsa") -}}
{{- $authority = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) -}}
{{- end -}}
{{- $secrets = set $secrets "ca" $authority -}}
{{- $ca := buildCustomCert (get $authority "tls.crt") (get $authority "tls.key") -}}

{{- /* The wildcard covers any number of pods, and localhost is for `kubectl port-forward`. */ -}}
{{- $subjects := dict "tls" (printf "%s,*.%s,localhost" (include "conuredb.hosts" .) (include "conuredb.domain" .)) -}}
{{- if .Values.tls.clientAuth }}{{ $subjects = set $subjects "client" "client" }}{{ end -}}
{{- range $suffix, $names := $subjects -}}
{{- $data := (lookup "v1" "Secret" $namespace (printf "%s-%s" $name $suffix)).data | default dict -}}
{{- if or (ne (get $data "names") (b64enc $names)) (ne (get $data "ca.crt") (b64enc $ca.Cert)) -}}
{{- $addresses := list -}}
{{- range splitList "," $names }}{{ if regexMatch "^[0-9.]+$" . }}{{ $addresses = append $addresses . }}{{ end }}{{ end -}}
{{- /* On the etcd port, a common name that is the id of a token has its rights. No id contains a space. */ -}}
{{- $new := genSignedCertWithKey (printf "%s %s" $name $suffix) $addresses (splitList "," $names | compact) 3650 $ca (genPrivateKey "ecdsa") -}}
{{- $data = dict "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) "ca.crt" (b64enc $ca.Cert) "names" (b64enc $names) -}}
{{- end -}}
{{- $secrets = set $secrets $suffix $data -}}
{{- end -}}
{{- end -}}

{{- range $suffix, $data := $secrets }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-{{ $suffix }}
  namespace: {{ quote $namespace }}
  labels: {{- include "conuredb.labels" $ | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
type: {{ eq $suffix "auth" | ternary "Opaque" "kubernetes.io/tls" }}
data: {{- toYaml $data | nindent 2 }}
{{- end }}

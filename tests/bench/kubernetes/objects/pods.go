// Invented pods, with the structure and the encoding of those that Kubernetes stores: protobuf, which includes the names
// of the fields as JSON (managedFields). So LZ4 shrinks them about as much as real ones.
package objects

import (
	"encoding/binary"
	"fmt"
	"math/rand"
	"strings"
)

// A value is a string, a message, or a list of messages whose first fields identify them.
type field struct {
	name  string
	value any
}
type message []field

func fields(namesAndValues ...any) (all message) {
	for i := 0; i < len(namesAndValues); i += 2 {
		all = append(all, field{namesAndValues[i].(string), namesAndValues[i+1]})
	}
	return all
}

func (m message) protobuf() string {
	var out []byte
	for number, each := range m {
		add := func(content string) {
			out = binary.AppendUvarint(out, uint64(number+1)<<3|2)
			out = append(binary.AppendUvarint(out, uint64(len(content))), content...)
		}
		switch value := each.value.(type) {
		case string:
			add(value)
		case message:
			add(value.protobuf())
		case []message:
			for _, item := range value {
				add(item.protobuf())
			}
		}
	}
	return string(out)
}

func (m message) managed() string {
	var names []string
	for _, each := range m {
		inner := "{}"
		switch value := each.value.(type) {
		case message:
			inner = value.managed()
		case []message:
			items := []string{`".":{}`}
			for _, item := range value {
				items = append(items, fmt.Sprintf(`"k:{\"%s\":\"%s\"}":%s`, item[0].name, item[0].value, item.managed()))
			}
			inner = "{" + strings.Join(items, ",") + "}"
		}
		names = append(names, fmt.Sprintf(`"f:%s":%s`, each.name, inner))
	}
	return "{" + strings.Join(names, ",") + "}"
}

type inventor struct{ *rand.Rand }

func (r inventor) letters(alphabet string, count int) string {
	text := make([]byte, count)
	for i := range text {
		text[i] = alphabet[r.Intn(len(alphabet))]
	}
	return string(text)
}

func (r inventor) hex(count int) string { return r.letters("0123456789abcdef", count) }
func (r inventor) word() string         { return r.letters("aaceeeiilmnooprrssttu", 4+r.Intn(7)) }
func (r inventor) uid() string {
	return strings.Join([]string{r.hex(8), r.hex(4), r.hex(4), r.hex(4), r.hex(12)}, "-")
}
func (r inventor) address() string {
	return fmt.Sprint("10.", r.Intn(256), ".", r.Intn(256), ".", r.Intn(256))
}
func (r inventor) time() string {
	return string(binary.AppendUvarint([]byte{8}, 1.7e9+uint64(r.Intn(1e6))))
}

func (r inventor) some(least, most int, invent func() message) (all []message) {
	for count := least + r.Intn(most-least+1); len(all) < count; {
		all = append(all, invent())
	}
	return all
}

func (r inventor) container() (spec, status message) {
	name, image := r.word(), "registry.example/"+r.word()+"/"+r.word()
	probe := func() message {
		return fields("httpGet", fields("path", "/"+r.word(), "port", r.hex(2), "scheme", "HTTP"), "timeoutSeconds", "1",
			"periodSeconds", r.hex(1), "successThreshold", "1", "failureThreshold", "3")
	}
	amounts := func() message {
		return fields("cpu", fmt.Sprint(r.Intn(999), "m"), "memory", fmt.Sprint(r.Intn(999), "Mi"))
	}
	spec = fields("name", name, "image", image+":"+r.hex(7), "args", "--"+r.word()+"="+r.word()+" --"+r.word(),
		"ports", r.some(1, 2, func() message { return fields("containerPort", r.hex(2), "name", r.word(), "protocol", "TCP") }),
		"env", r.some(0, 8, func() message {
			return fields("name", strings.ToUpper(r.word()+"_"+r.word()), "value", r.word()+"."+r.word())
		}),
		"resources", fields("limits", amounts(), "requests", amounts()),
		"volumeMounts", r.some(1, 3, func() message { return fields("mountPath", "/var/"+r.word(), "name", r.word()) }),
		"readinessProbe", probe(), "terminationMessagePath", "/dev/termination-log", "imagePullPolicy", "IfNotPresent",
		"terminationMessagePolicy", "File")
	return spec, fields("name", name, "state", r.time(), "image", spec[1].value, "imageID", image+"@sha256:"+r.hex(64),
		"containerID", "containerd://"+r.hex(64))
}

func (r inventor) pod() string {
	var containers, conditions []message
	var statuses string
	for count := []int{1, 1, 1, 1, 1, 1, 1, 2, 3, 4}[r.Intn(10)]; len(containers) < count; {
		spec, status := r.container()
		containers, statuses = append(containers, spec), statuses+status.protobuf()
	}
	for _, kind := range []string{"PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled"} {
		conditions = append(conditions, fields("type", kind, "status", "True", "lastProbeTime", "", "lastTransitionTime", r.time()))
	}
	tags := func(least, most int, value func() string) (all message) {
		for range r.some(least, most, func() message { return nil }) {
			all = append(all, field{r.word() + ".io/" + r.word(), value()})
		}
		return all
	}
	owner, labels, notes := r.word()+"-"+r.hex(10), tags(1, 6, r.word), tags(0, 3, func() string { return r.hex(64) })
	metadata := fields("generateName", owner+"-", "labels", labels, "annotations", notes, "ownerReferences",
		[]message{fields("uid", r.uid(), "kind", "ReplicaSet", "name", owner, "apiVersion", "apps/v1")})
	spec := fields("volumes", r.some(1, 3, func() message {
		return fields("name", r.word(), "configMap", fields("name", owner+"-"+r.word(), "defaultMode", "420"))
	}), "containers", containers, "restartPolicy", "Always", "terminationGracePeriodSeconds", "30", "dnsPolicy", "ClusterFirst",
		"serviceAccountName", r.word(), "securityContext", "", "schedulerName", "default-scheduler", "enableServiceLinks", "1",
		"tolerations", "node.kubernetes.io/not-ready Exists NoExecute node.kubernetes.io/unreachable Exists NoExecute")
	status := fields("phase", "Running", "conditions", conditions, "hostIP", r.address(), "podIP", r.address(),
		"startTime", r.time(), "containerStatuses", statuses)
	manager := func(name string, of message) message {
		return fields("manager", name, "operation", "Update", "time", r.time(), "fieldsType", "FieldsV1", "fieldsV1", of.managed())
	}
	managers := []message{manager("kube-controller-manager", fields("metadata", metadata, "spec", spec)),
		manager("kubelet", fields("status", status))}
	metadata = append(metadata, fields("name", owner+"-"+r.hex(5), "uid", r.uid(), "managedFields", managers)...)
	return "k8s\x00" + fields("metadata", metadata, "spec", append(spec, field{"nodeName", r.word()}), "status", status).protobuf()
}

// Pods returns the same ones in each run.
func Pods(count int) (all []string) {
	for r := (inventor{rand.New(rand.NewSource(1))}); len(all) < count; {
		all = append(all, r.pod())
	}
	return all
}

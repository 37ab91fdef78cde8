// Evaluates the healthCheckExprs of a Flux Kustomization with cel-go, in the environment and the order that Flux uses.
// Flux's own evaluator needs the Kubernetes client libraries, which take minutes to compile.
//
// The input is a JSON object with the fields `check`, one entry of healthCheckExprs, and `object`. The output is the
// object's status in Flux's terms. An expression that fails gives `Unknown`, and its error on stderr.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"

	"github.com/google/cel-go/cel"
)

type request struct {
	Check  map[string]string
	Object map[string]any
}

// The first expression that is true decides.
var order = []struct{ field, status string }{
	{"inProgress", "InProgress"},
	{"failed", "Failed"},
	{"current", "Current"},
}

func main() {
	var input request
	if err := json.NewDecoder(os.Stdin).Decode(&input); err != nil {
		log.Fatal(err)
	}
	fmt.Println(statusOf(input))
}

func statusOf(input request) string {
	for _, step := range order {
		expression, isSet := input.Check[step.field]
		if !isSet {
			continue
		}
		result, _, err := parse(expression).Eval(input.Object)
		if err != nil {
			log.Printf("%s: %v", step.field, err)
			return "Unknown"
		}
		if result.Value().(bool) {
			return step.status
		}
	}
	return "InProgress"
}

// Flux checks no types, because the variables are the top-level fields of any object.
func parse(expression string) cel.Program {
	environment, err := cel.NewEnv(cel.CrossTypeNumericComparisons(true), cel.OptionalTypes())
	if err != nil {
		log.Fatal(err)
	}
	parsed, issues := environment.Parse(expression)
	if issues.Err() != nil {
		log.Fatal(issues.Err())
	}
	program, err := environment.Program(parsed, cel.EvalOptions(cel.OptOptimize))
	if err != nil {
		log.Fatal(err)
	}
	return program
}

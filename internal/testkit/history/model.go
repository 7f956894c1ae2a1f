package history

import "github.com/anishathalye/porcupine"

// register is the model of a key: it holds a value, or "" if there is none. An operation without a response may have taken
// effect before its end, or never.
var register = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{""} },
	Step: func(state, input, output any) (next []any) {
		held, o, response := state.(string), input.(Operation), output.(*Response)
		if ok, value := step(held, o, response); ok {
			next = append(next, value)
		}
		if response == nil {
			next = append(next, held)
		}
		return next
	},
	DescribeOperation: func(input, _ any) string { return input.(Operation).String() },
	DescribeState:     func(state any) string { return show(state.(string)) },
}).ToModel()

// step applies an operation to a key that holds a value, and reports whether the response is possible.
func step(held string, o Operation, response *Response) (ok bool, next string) {
	switch o.Kind {
	case Get:
		return response == nil || response.Value == held, held
	case Put:
		return true, o.Value
	case Swap:
		if held == o.Expect {
			return response == nil || response.Held, o.Value
		}
		return response == nil || !response.Held, held
	case Delete:
		return response == nil || response.Held == (held != ""), ""
	default:
		return false, held
	}
}

func forPorcupine(operations []Operation) []porcupine.Operation {
	all := make([]porcupine.Operation, len(operations))
	for i, o := range operations {
		all[i] = porcupine.Operation{ClientId: o.Client, Input: o, Output: o.Response, Call: int64(o.Call), Return: int64(o.end())}
	}
	return all
}

//go:build e2e

package e2e

// libraryCase is a request to a service that uses the package for Node.js or Python, and what must become of its change.
//
// Each service in testdata/libraries serves /{key}/{kind}/{steps}. The kind is "whole" or "records". The state is {"paid": N}, at first
// without the field. The service takes the steps, which commas separate, and responds with N. Without a key, it responds with "no key".
//
//	pay       adds 1 to N
//	read      takes N from the state's read(), and not from its value; with records, it does nothing
//	scribble  tries to add 1 to N in what read() returns
//	save      calls save()
//	undo      calls undo()
//	200, 409  or any other number makes that the status of the response, which the handler returns
//	raise     raises an exception that nothing handles
//	abort     raises the framework's exception for the status 409
//	handled   raises an exception that the program's error handler turns into the status 422
//	redirect  raises an exception that becomes the status 303
//	begin     sends the header and a first part of the body; the later steps run while the response is streamed
//	infinity  sets N to Infinity
//	date      stores a date in the state
//	cycle     stores a list that contains itself
//	large     stores 17 MB
//	refuse    adds a record that check refuses, and catches the exception
//	meddle    adds a record for which check tries to add 1 to N, and catches the exception
//	half      adds a record for which apply adds 1 to N and then fails, and catches the exception
type libraryCase struct {
	method, steps string
	status        int    // of the response, or one of the constants below
	paid          string // N afterwards; it is 1 before
	kind          string // the only kind that has these steps; "" for both
}

const (
	anyFailure = -1 // a status from 400 on, or a response that breaks off
	// eitherWay is for values that only one of the languages can store: the status 200 and the case's N, or a failure and no change.
	eitherWay = -2
)

// libraryCases hold the packages to one rule: what is acknowledged is stored, and what fails is undone.
var libraryCases = []libraryCase{
	{"POST", "pay", 200, "2", ""},
	{"GET", "pay", 200, "2", ""},
	{"HEAD", "pay", 200, "2", ""},
	{"POST", "pay,save,pay", 200, "3", ""},
	{"POST", "begin,pay", 200, "2", ""},
	{"POST", "pay,409", 409, "2", ""},
	{"POST", "pay,500", 500, "2", ""},
	{"POST", "pay,redirect", 303, "2", ""},

	{"POST", "pay,raise", 500, "1", ""},
	{"GET", "pay,raise", 500, "1", ""},
	{"POST", "pay,abort", 409, "1", ""},
	{"HEAD", "pay,abort", 409, "1", ""},
	{"POST", "pay,handled", 422, "1", ""},
	{"POST", "pay,undo,409", 409, "1", ""},
	{"POST", "pay,save,pay,abort", 409, "2", ""},
	{"POST", "begin,pay,raise", anyFailure, "1", ""},

	{"POST", "pay,infinity", eitherWay, "Infinity", ""},
	{"POST", "pay,date", anyFailure, "1", "whole"},
	{"POST", "pay,date", eitherWay, "2", "records"},
	{"POST", "pay,cycle", anyFailure, "1", ""},
	{"POST", "pay,large", anyFailure, "1", ""},
	{"HEAD", "pay,large", anyFailure, "1", ""},
	{"POST", "pay,large,save", anyFailure, "1", ""},

	{"GET", "read", 200, "1", "whole"},
	{"GET", "read,pay", 200, "2", "whole"},
	{"GET", "pay,read", 200, "2", "whole"},
	{"GET", "scribble", 500, "1", "whole"},
	{"POST", "pay,refuse,pay", 200, "3", "records"},
	{"POST", "pay,meddle", 200, "2", "records"},
	{"POST", "pay,half,pay", 200, "3", "records"},
}

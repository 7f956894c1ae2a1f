// Command notes is an application on PocketBase, in two versions. The second one renames a field, so neither works on the other's data.
package main

import (
	"log"
	"net/http"

	"github.com/pocketbase/pocketbase"
	"github.com/pocketbase/pocketbase/core"
	"github.com/pocketbase/pocketbase/migrations"
)

var version = "1" // the linker sets it

func main() {
	field := "text"
	migrations.Register(create, nil, "2000000001_create.go")
	if version == "2" {
		field = "body"
		migrations.Register(rename, nil, "2000000002_rename.go")
	}
	app := pocketbase.New()
	app.OnServe().BindFunc(func(e *core.ServeEvent) error {
		e.InstallerFunc = nil
		e.Router.POST("/notes/{word}", func(e *core.RequestEvent) error {
			if _, err := e.App.DB().Insert("notes", map[string]any{field: e.Request.PathValue("word")}).Execute(); err != nil {
				return err
			}
			return e.String(http.StatusOK, version)
		})
		return e.Next()
	})
	if err := app.Start(); err != nil {
		log.Fatal(err)
	}
}

func create(app core.App) error {
	notes := core.NewBaseCollection("notes")
	notes.ListRule = new(string)
	notes.Fields.Add(&core.TextField{Name: "text"})
	return app.Save(notes)
}

func rename(app core.App) error {
	notes, err := app.FindCollectionByNameOrId("notes")
	if err != nil {
		return err
	}
	notes.Fields.GetByName("text").SetName("body")
	return app.Save(notes)
}

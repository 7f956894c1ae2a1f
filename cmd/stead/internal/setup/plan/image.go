package plan

import "github.com/stead-io/stead/cmd/stead/internal/setup/spec"

// deployImage deploys the file's image if no apply with these settings of it has ended well. It leaves the image out if only other
// settings have changed, because stead deploy may have brought a later one. A rebuilt cluster gets its releases from the lost one.
func (p *planner) deployImage() {
	section := p.in.Sections[spec.Image]
	if len(section) == 0 || p.in.Rebuilds {
		return
	}
	if !p.plan.Settings[p.in.Label(spec.Node, "health")].Trying && !p.isTrying(spec.Image) {
		return
	}
	isNewImage := p.plan.Settings[p.in.Label(spec.Image, "image")].Trying
	title, flags := "deploy the current image with its new settings", []string{"--reset", "--health=" + p.in.Sections[spec.Node].Get("health")}
	if isNewImage {
		title = "deploy " + section.Get("image") + ", and try it on each machine"
	}
	for _, setting := range section {
		if setting.Name == "command" || setting.Name == "image" && !isNewImage {
			continue
		}
		if len(setting.Values) == 0 { // an empty list
			flags = append(flags, "--"+setting.Name+"=")
		}
		for _, value := range setting.Values {
			flags = append(flags, "--"+setting.Name+"="+value)
		}
	}
	if p.in.IsAdded() {
		flags = append(flags, "--service="+p.in.Name)
	}
	flags = append(append(flags, "--"), section.Find("command").Values...)
	p.plan.Steps = append(p.plan.Steps, Step{Title: About(p.in.Name, title), Service: p.in.Name, Deploy: flags})
}

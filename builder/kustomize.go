package main

import (
	"bytes"
	"cmp"
	"fmt"
	"path"
	"slices"

	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/api/resmap"
	"sigs.k8s.io/kustomize/api/resource"
	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/kustomize/kyaml/openapi"
	"sigs.k8s.io/yaml"
)

// kustomizeOptions change the kustomization of the folder that is built, as Flux has them.
type kustomizeOptions struct {
	// TargetNamespace is `namespace`.
	TargetNamespace string `json:"targetNamespace,omitempty"`
	// Images replace those of the same name.
	Images []types.Image `json:"images,omitempty"`
	// Components and Patches follow those that are there.
	Components []string      `json:"components,omitempty"`
	Patches    []types.Patch `json:"patches,omitempty"`
	// BuildMetadata are the annotations and labels about the build itself to leave in the objects.
	BuildMetadata []string `json:"buildMetadata,omitempty"`
}

func (o kustomizeOptions) isEmpty() bool {
	return o.TargetNamespace == "" && len(o.Images)+len(o.Components)+len(o.Patches)+len(o.BuildMetadata) == 0
}

// overlay is the build of one folder with a kustomization.
type overlay struct {
	pass      *pass
	files     *files
	decrypter *decrypter
	folder    string
	options   kustomizeOptions
	// running hears of each file that is read.
	running func(string)
	// top is the file that the build begins with.
	top string
	// seen are the kustomizations that the build read, in order.
	seen    []*kustomization
	refused []problem
	// uses are the references to each file, by the field that holds them.
	uses map[string]map[string]reference
	// withOrigins asks kustomize for an annotation that says where an object comes from.
	withOrigins bool
	// visits are the kustomizations from the top to the last one that kustomize began.
	visits []visit
	// remoteBase is the file of the outermost remote base that kustomize is in.
	remoteBase string
	// added are the files that exist only in this build. Those in ends follow a remote base.
	added, ends map[string]bool
	// inflated holds the component with the charts of a kustomization, by its file and namespace.
	inflated map[[2]string]string
}

// kustomize builds a folder as `kustomize build` does. That a base lies beside the folder is fine: everything is in one
// repository.
func (p *pass) kustomize(files *files, folder string, options kustomizeOptions) ([]object, []problem) {
	o := &overlay{pass: p, files: files.with(nil), folder: folder, options: options, running: p.running, decrypter: p.decrypter}
	o.uses, o.inflated = map[string]map[string]reference{}, map[[2]string]string{}
	o.added, o.ends = map[string]bool{}, map[string]bool{}
	for _, patch := range options.Patches {
		if wrong := p.limits.checkEmbedded(place{File: folder}, patch.Patch); wrong != nil {
			wrong.Message = "a patch in `kustomize.patches` of the Application: " + wrong.Message
			return nil, []problem{*wrong}
		}
	}
	defer func() {
		if slices.ContainsFunc(o.seen, func(k *kustomization) bool { return k.hasSchema }) {
			openapi.ResetOpenAPI()
		}
	}()
	built, err := o.run()
	if len(o.refused) > 0 {
		return nil, o.refused
	}
	if err != nil {
		return nil, o.explain(err)
	}
	sources := newSources(o)
	objects := make([]object, built.Size())
	for i, it := range built.Resources() {
		if objects[i].Object, err = it.MarshalJSON(); err != nil {
			return nil, o.explain(fmt.Errorf("%s %s: %w", it.GetKind(), it.GetName(), err))
		}
		objects[i].Origin = sources.find(i, it.GetKind(), it.GetName())
	}
	return objects, nil
}

func (o *overlay) run() (resmap.ResMap, error) {
	o.visits, o.remoteBase = nil, ""
	// The order in which `kustomize build` prints.
	kustomizer := krusty.MakeKustomizer(&krusty.Options{
		Reorder:          krusty.ReorderOptionUnspecified,
		LoadRestrictions: types.LoadRestrictionsNone,
		PluginConfig:     types.DisabledPluginConfig(),
	})
	return kustomizer.Run(tree{files: o.files, read: o.read}, path.Join(mount, o.folder))
}

// read sees each file that the build reads.
func (o *overlay) read(at string, content []byte) ([]byte, error) {
	if o.ends[at] {
		o.remoteBase = ""
	}
	if o.added[at] {
		return content, nil
	}
	o.running(at)
	if wrong := o.checkReach(at); wrong != nil {
		o.refused = append(o.refused, *wrong)
		return nil, wrong
	}
	if !isKustomization(at) {
		plain, wrong := o.prepared(at, content)
		if wrong != nil {
			o.refused = append(o.refused, *wrong)
			return nil, wrong
		}
		return plain, nil
	}
	if o.top == "" {
		o.top = at
	}
	index := slices.IndexFunc(o.seen, func(k *kustomization) bool { return k.file == at })
	isNew := index < 0
	if isNew {
		k, problems := o.pass.readKustomization(at, content)
		index, o.seen = len(o.seen), append(o.seen, k)
		o.refused = append(o.refused, problems...)
		o.resolveNames(k)
	}
	if len(o.refused) > 0 {
		return nil, fmt.Errorf("`%s` is refused", at)
	}
	k := o.seen[index]
	if isNew {
		o.files.prepare(k.folder(), k.values())
		o.noteUses(k)
	}
	if at == o.top {
		var err error
		if content, err = o.changed(content); err != nil {
			return nil, err
		}
	}
	return o.localized(k, content)
}

// prepared returns a file as kustomize can read it. The fields that name the file say whether it is YAML.
func (o *overlay) prepared(at string, content []byte) ([]byte, *problem) {
	uses := o.uses[at]
	isData := len(uses) > 0
	for field := range uses {
		isData = isData && slices.Contains(generators, field)
	}
	// A schema describes objects, and may be deeper than they are.
	if _, isSchema := uses["openapi"]; !isData && !isSchema {
		if wrong := o.pass.limits.checkFile(at, content); wrong != nil {
			return nil, wrong
		}
	}
	plain, wrong := o.decrypted(at, content, uses)
	if _, isResource := uses["resources"]; isResource && wrong == nil {
		plain = withTypedItems(plain)
	}
	return plain, wrong
}

// noteUses records the files that a kustomization names.
func (o *overlay) noteUses(k *kustomization) {
	for _, name := range k.names {
		at := below(k.folder(), name.value)
		// kustomize reads a file at the end of its links.
		for _, at := range []string{at, o.files.look(at).At} {
			if o.uses[at] == nil {
				o.uses[at] = map[string]reference{}
			}
			o.uses[at][name.field] = name
		}
	}
}

// decrypted opens a file according to the fields that name it.
func (o *overlay) decrypted(at string, content []byte, uses map[string]reference) ([]byte, *problem) {
	if !bytes.Contains(plainText(at, content), []byte(cipherMark)) {
		return content, nil
	}
	if name, isUsed := uses["configMapGenerator"]; isUsed {
		if plain, wrong := newDecrypter(nil).open(at, at, content); wrong != nil || bytes.Equal(plain, content) {
			// It only mentions the mark, as a script may.
			return content, nil
		}
		return nil, &problem{
			Place: name.place, Reason: undecryptable,
			Message: fmt.Sprintf("`%s` is encrypted, and a ConfigMap would expose it", name.value),
			Action:  "move it to `secretGenerator`",
		}
	}
	if name, isUsed := uses["secretGenerator"]; isUsed {
		return o.decrypter.open(at, cmp.Or(name.key, at), content)
	}
	return o.decrypter.openManifest(at, content)
}

// changed puts the options into the kustomization that the build begins with.
func (o *overlay) changed(content []byte) ([]byte, error) {
	deployer := o.pass.asked.Deployer
	if o.options.isEmpty() && !o.withOrigins && deployer.Kustomization == nil {
		return content, nil
	}
	var k types.Kustomization
	if k.Unmarshal(content) != nil {
		// kustomize says what is wrong with it.
		return content, nil
	}
	if o.options.TargetNamespace != "" {
		k.Namespace = o.options.TargetNamespace
	}
	for _, image := range o.options.Images {
		isSame := func(it types.Image) bool { return it.Name == image.Name }
		if at := slices.IndexFunc(k.Images, isSame); at >= 0 && deployer.MergesImages {
			image.NewName = cmp.Or(image.NewName, k.Images[at].NewName)
			if image.NewTag == "" && image.Digest == "" {
				image.NewTag, image.Digest = k.Images[at].NewTag, k.Images[at].Digest
			}
		}
		k.Images = append(slices.DeleteFunc(k.Images, isSame), image)
	}
	for _, component := range o.options.Components {
		if !deployer.IgnoresMissing || isRemote(component) || o.files.look(below(o.folder, component)).isFolder() {
			k.Components = append(k.Components, component)
		}
	}
	if deployer.Kustomization != nil {
		edit(&k, deployer.Kustomization)
	}
	k.Patches = append(k.Patches, o.options.Patches...)
	k.BuildMetadata = append(k.BuildMetadata, o.options.BuildMetadata...)
	if o.withOrigins {
		k.BuildMetadata = append(k.BuildMetadata, types.OriginAnnotations)
	}
	slices.Sort(k.BuildMetadata)
	k.BuildMetadata = slices.Compact(k.BuildMetadata)
	return yaml.Marshal(k)
}

// origins builds again, with an annotation on each object that says which file it comes from. That can change what is built,
// since a replacement may copy all annotations: so it is a run of its own, and nothing else of it counts.
func (o *overlay) origins() []*resource.Origin {
	o.withOrigins = true
	built, err := o.run()
	if err != nil {
		return nil
	}
	origins := make([]*resource.Origin, built.Size())
	for i, it := range built.Resources() {
		// An origin that cannot be read is one that is not known.
		origins[i], _ = it.GetOrigin()
	}
	return origins
}

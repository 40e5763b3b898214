"""rs.TorchProblem against plain PyTorch, and what happens to each part of a model."""

import copy
import pickle
import random
import threading

import numpy as np
import pytest
import relaxed_sgd as rs
import torch
from support import native, script, train
from torch import nn
from torch.nn.utils import parameters_to_vector, vector_to_parameters
from torch.utils import checkpoint, data

LOSS = nn.CrossEntropyLoss()
X = torch.randn(64, 5, generator=torch.Generator().manual_seed(1))
Y = X[:, :3].argmax(1)
# Worker n makes step t with the rows MINIBATCHES[t, n].
IN_ORDER = {
    "order": "sequential",
    "partition": "consecutive",
    "workers": 4,
    "batch_size": 2,
}
MINIBATCHES = torch.arange(64).view(4, 8, 2).transpose(0, 1)


@pytest.fixture(autouse=True)
def seeded():
    torch.manual_seed(2)


def network(*middle):
    return nn.Sequential(nn.Linear(5, 8), nn.Tanh(), *middle, nn.Linear(8, 3))


def vector(model):
    return parameters_to_vector(model.parameters()).detach()


def step(model, optimizer, rows):
    optimizer.zero_grad()
    LOSS(model(X[rows]), Y[rows]).backward()
    optimizer.step()


def assert_equals_sgd(model, run=train, momentum=0, weight_decay=0):
    """Trains the model here, and a copy with PyTorch on the joined minibatches."""
    options = {"momentum": momentum, "weight_decay": weight_decay}
    problem = rs.TorchProblem(model, LOSS, (X, Y))
    (result,) = run(problem, algorithm="gradient-aggregation", **IN_ORDER, **options)
    start = {name: value.clone() for name, value in model.state_dict().items()}
    optimizer = torch.optim.SGD(model.parameters(), 0.5, **options)
    for rows in MINIBATCHES:
        step(model, optimizer, rows.flatten())
    expected = vector(model)
    model.load_state_dict(start)
    assert (vector(model) - expected).abs().max() > 0.01
    result.load_into(model)
    np.testing.assert_allclose(vector(model), expected, atol=2e-6)
    return result


@pytest.mark.parametrize("run", [train, native])
def test_gradient_aggregation_is_sgd_on_the_joined_minibatch(run):
    assert_equals_sgd(network(), run)
    assert_equals_sgd(network(), run, momentum=0.5, weight_decay=0.01)


def test_diloco_is_a_plain_loop():
    model = network()
    (run,) = train(
        rs.TorchProblem(model, LOSS, (X, Y)), algorithm="diloco:period=2", **IN_ORDER
    )
    x = vector(model).requires_grad_()
    outer = torch.optim.SGD([x], 0.7, momentum=0.9, nesterov=True)
    for period in MINIBATCHES.split(2):
        ends = []
        for minibatches in period.transpose(0, 1):
            vector_to_parameters(x.detach().clone(), model.parameters())
            for rows in minibatches:
                step(model, torch.optim.SGD(model.parameters(), 0.5), rows)
            ends.append(vector(model))
        x.grad = x.detach() - torch.stack(ends).mean(0)
        outer.step()
    np.testing.assert_allclose(run.parameters, x.detach(), atol=2e-6)


class Parts(nn.Module):
    """Has frozen, tied and unused parameters, and one with sparse gradients."""

    def __init__(self):
        super().__init__()
        self.frozen = nn.Linear(5, 3).requires_grad_(False)
        self.first, self.second = (
            nn.Linear(3, 3, bias=False),
            nn.Linear(3, 3, bias=False),
        )
        self.second.weight = self.first.weight
        self.unused = nn.Parameter(torch.ones(2))
        self.table = nn.Embedding(5, 3, sparse=True)

    def forward(self, x):
        return self.second(self.first(self.frozen(x)).tanh()) + self.table(x.argmax(1))


def test_frozen_tied_and_unused_parameters():
    model = Parts()
    run = assert_equals_sgd(model)
    assert run.parameters.size == 2 + 9 + 15
    assert model.second.weight is model.first.weight
    assert model.unused.tolist() == [1, 1]


class Recurrent(nn.Module):
    def __init__(self):
        super().__init__()
        self.lstm = nn.LSTM(1, 3, batch_first=True)

    def forward(self, x):
        return self.lstm(x.unsqueeze(2))[0][:, -1]


def masked():
    model = network()
    model[0].weight.register_hook(lambda gradient: gradient * torch.eye(8, 5))
    return model


@pytest.mark.filterwarnings("ignore:.*deprecated")
@pytest.mark.parametrize(
    "make", [Recurrent, masked, lambda: network(nn.utils.weight_norm(nn.Linear(8, 8)))]
)
def test_other_kinds_of_models_equal_sgd(make):
    assert_equals_sgd(make())


def test_parameters_are_the_runs_own_memory():
    model, addresses = network(), []

    def note(module, inputs):
        if torch.is_grad_enabled():
            addresses.append((module.weight.data_ptr(), module.bias.data_ptr()))

    model[0].register_forward_pre_hook(note)
    problem = rs.TorchProblem(model, LOSS, (X, Y))
    addresses.clear()
    train(problem, algorithm="local-sgd", workers=4)
    assert len(addresses) == 16 and len(set(addresses)) == 4
    assert {bias - weight for weight, bias in addresses} == {40 * 4}


def test_kept_views_of_parameters_stay_readable():
    script("""
        import torch
        kept = []
        class Keeper(torch.nn.Linear):
            def forward(self, x):
                weight = self.weight.t()
                kept.extend([self.weight, self.weight.grad, weight.detach().numpy()])
                if len(kept) == limit:
                    raise KeyError
                return x @ weight
        rows = torch.ones(64, 1000), torch.ones(64, 100)
        for run, limit in [(train, 0), (native, 0), (train, 30), (native, 30)]:
            kept.clear()
            problem = rs.TorchProblem(Keeper(1000, 100), torch.nn.L1Loss(), rows)
            try:
                run(problem, seeds=2)
            except KeyError as error:
                import traceback
                traceback.TracebackException.from_exception(error, capture_locals=True)
            del problem
            sum(float(abs(view).sum()) for view in kept if view is not None)
    """)


def everything_about(model):
    state = [(name, value.tolist()) for name, value in model.state_dict().items()]
    parameters = [(p.data_ptr(), p.grad) for p in model.parameters()]
    modes = [module.training for module in model.modules()]
    generators = (
        torch.get_rng_state().tolist(),
        random.getstate(),
        np.random.get_state()[1:3],
    )
    return state, parameters, modes, str(generators), torch.get_num_threads()


class Noisy(data.Dataset):
    """Data augmentation with all three global generators."""

    def __len__(self):
        return 64

    def __getitem__(self, i):
        return X[i] + torch.rand(5) * random.random() * np.random.rand(), int(Y[i])


@pytest.mark.parametrize("run", [train, native])
@pytest.mark.parametrize("fails", [False, True])
def test_a_run_changes_nothing_of_the_users(run, fails):
    model, calls = network(nn.BatchNorm1d(8), nn.Dropout()).eval(), []

    def loss(output, target):
        calls.append(0)
        if fails and len(calls) == 8:
            raise KeyError
        return LOSS(output, target)

    before = everything_about(model)
    problem = rs.TorchProblem(model, loss, Noisy())
    if fails:
        with pytest.raises(KeyError):
            run(problem)
    else:
        run(problem)
    assert everything_about(model) == before


class Recomputed(nn.Module):
    def __init__(self):
        super().__init__()
        self.inner = nn.Sequential(nn.Dropout(), nn.Linear(8, 8))

    def forward(self, x):
        return checkpoint.checkpoint(self.inner, x, use_reentrant=True)


@pytest.mark.filterwarnings("ignore:None of the inputs")
@pytest.mark.parametrize("middle", [nn.Dropout, Recomputed])
def test_random_numbers_depend_only_on_the_seed_of_the_run(middle):
    problem = rs.TorchProblem(network(middle(), nn.BatchNorm1d(8)), LOSS, Noisy())
    options = {"algorithm": "local-sgd:period=1", "epochs": 2}
    (first,) = train(problem, **options)
    torch.manual_seed(99), random.seed(99), np.random.seed(99)
    other, second = train(problem, seeds=[2, 1], evaluations_per_epoch=4, **options)
    assert first.parameters.tobytes() == second.parameters.tobytes()
    assert first.loss == second.loss != other.loss
    (threaded,) = native(problem, **options)
    np.testing.assert_allclose(threaded.parameters, first.parameters, atol=1e-4)


@pytest.mark.parametrize(
    ("middle", "expected"),
    [(nn.Identity, [0, 0, 0]), (nn.Dropout, [0, 1, 0]), (Recomputed, [0, 1, 1])],
)
def test_threads_take_turns_only_in_stages_that_draw_random_numbers(middle, expected):
    stages = rs.TorchProblem(network(middle()), LOSS, (X, Y))._objective.draws
    assert [len(generators) for generators in stages] == expected


def test_dropout_differs_by_worker_step_and_seed():
    model, masks = network(nn.Dropout()), []

    def note(module, inputs, output):
        if torch.is_grad_enabled():
            masks.append(str((output == 0).tolist()))

    model[2].register_forward_hook(note)
    problem = rs.TorchProblem(model.eval(), LOSS, (X, Y))
    masks.clear()
    train(problem, seeds=2, order="sequential")
    assert len(set(masks)) == len(masks) == 32


def test_batch_norm_gets_the_statistics_of_the_final_model():
    model = nn.Sequential(
        nn.Linear(5, 8), nn.BatchNorm1d(8), nn.Dropout(), nn.Linear(8, 3)
    )
    test = X[:20] + 0.5, Y[:20]
    (run,) = train(rs.TorchProblem(model, LOSS, (X, Y), test=test), algorithm="dsgd")
    run.load_into(model)
    assert model.training and model[1].momentum == 0.1
    with torch.no_grad():
        np.testing.assert_allclose(
            model[1].running_mean, model[0](X).mean(0), atol=1e-6
        )
        np.testing.assert_allclose(model[1].running_var, model[0](X).var(0), rtol=1e-5)
        output = model.eval()(test[0])
    assert run.loss == pytest.approx(float(LOSS(output, test[1])))
    hits = int((output.argmax(1) == test[1]).sum())
    assert run.record["points"][-1]["accuracy"] == hits / 20


def test_a_frozen_batch_norm_stays_frozen():
    model = network(nn.BatchNorm1d(8))
    model[2].eval().running_mean.fill_(0.3)
    assert_equals_sgd(model)
    assert torch.equal(model[2].running_mean, torch.full([8], 0.3))


def test_buffers_do_not_pass_from_run_to_run():
    model = network(nn.utils.spectral_norm(nn.Linear(8, 8)))
    problem = rs.TorchProblem(model, LOSS, (X, Y))
    assert np.array_equal(
        train(problem, seeds=2)[1].parameters, train(problem, seed=2)[0].parameters
    )


def test_each_real_worker_has_one_thread_of_pytorch():
    counts = {}

    def loss(output, target):
        counts[threading.current_thread().name] = torch.get_num_threads()
        return LOSS(output, target)

    before = torch.get_num_threads()
    torch.set_num_threads(3)
    try:
        native(rs.TorchProblem(network(), loss, (X, Y)), algorithm="dsgd")
        assert (counts["worker 0"], counts["worker 1"], torch.get_num_threads()) == (
            1,
            1,
            3,
        )
    finally:
        torch.set_num_threads(before)


def test_a_run_works_without_gradients_enabled():
    with torch.no_grad():
        assert train(rs.TorchProblem(network(), LOSS, (X, Y)))[0].status == "completed"


def test_all_forms_of_data_give_the_same_run():
    model, backwards = network(), list(range(63, -1, -1))
    pairs = list(zip(X, Y.tolist()))
    forms = [
        {"train": (X, Y)},
        {"train": (X.double().numpy(), Y.int().numpy())},
        {"train": data.TensorDataset(X, Y)},
        {"train": pairs},
        {"train": data.Subset(data.TensorDataset(X.flip(0), Y.flip(0)), backwards)},
        {"train": data.Subset(data.Subset(pairs, backwards), backwards)},
        {"train": range(64), "collate": lambda rows: (X[rows], Y[rows])},
    ]
    runs = [
        train(rs.TorchProblem(model, LOSS, **form), partition="sorted")
        for form in forms
    ]
    assert len({run.parameters.tobytes() for (run,) in runs}) == 1


class TwoInputs(nn.Linear):
    def forward(self, left, right):
        return super().forward(left - right)


def test_rows_may_have_several_inputs_or_keywords():
    model = TwoInputs(5, 3)
    keywords = [({"right": x / 2, "left": x}, y) for x, y in zip(X, Y)]
    (first,) = train(rs.TorchProblem(model, LOSS, (X, X / 2, Y)))
    (second,) = train(rs.TorchProblem(model, LOSS, keywords))
    assert np.array_equal(first.parameters, second.parameters)


def test_the_functions_of_a_problem_are_public():
    model = network()
    problem = rs.TorchProblem(model, LOSS, (X, Y), max_rows=24)
    loss = LOSS(model(X), Y)
    expected = parameters_to_vector(torch.autograd.grad(loss, list(model.parameters())))
    assert problem.loss(problem.x0)["loss"] == pytest.approx(loss.item())
    np.testing.assert_allclose(
        problem.gradient(problem.x0, range(64)), expected, atol=1e-7
    )


def test_accuracy_is_given_only_for_classes():
    def figures(loss, target, outputs):
        model = nn.Linear(5, outputs, bias=False)
        nn.init.eye_(model.weight)
        problem = rs.TorchProblem(model, loss, (X, target))
        return problem.loss(problem.x0)

    wrong = torch.arange(64) < 16
    assert "accuracy" not in figures(nn.MSELoss(), X[:, :2], 2)
    binary = ((X[:, 0] > 0) ^ wrong).float()[:, None]
    assert figures(nn.BCEWithLogitsLoss(), binary, 1)["accuracy"] == 0.75
    classes = (Y + wrong) % 3
    classes[32:] = -100
    assert figures(LOSS, classes, 3)["accuracy"] == 0.5


def test_a_pickled_run_is_loaded_through_its_problem():
    model = network()
    problem = rs.TorchProblem(
        model, lambda output, target: LOSS(output, target), (X, Y)
    )
    (run,) = pickle.loads(pickle.dumps(train(problem)))
    with pytest.raises(ValueError, match="TorchProblem.load"):
        run.load_into(model)
    problem.load(run.parameters, model)
    assert np.array_equal(vector(model), run.parameters)


def test_loading_into_another_architecture_changes_nothing():
    (run,) = train(rs.TorchProblem(network(), LOSS, (X, Y)))
    other = nn.Sequential(nn.Linear(5, 8), nn.Tanh(), nn.Linear(8, 4))
    before = copy.deepcopy(other)
    with pytest.raises(ValueError, match=r"^model: found \(4, 8\) for 2.weight"):
        run.load_into(other)
    assert torch.equal(vector(other), vector(before))


@pytest.mark.parametrize("kind", [nn.Embedding, nn.EmbeddingBag])
@pytest.mark.parametrize("limit", [0.1, 1000])
@pytest.mark.parametrize("is_trained", [True, False])
def test_the_refusal_of_max_norm_names_it(kind, limit, is_trained):
    model = nn.Sequential(kind(3, 3, max_norm=limit), nn.Flatten(), nn.Linear(3, 3))
    before = model[0].weight.requires_grad_(is_trained).clone()
    message = rf"^model: {kind.__name__}\(max_norm={limit}\) changes 0.weight"
    with pytest.raises(ValueError, match=message):
        rs.TorchProblem(model, LOSS, (Y[:, None], Y))
    assert torch.equal(model[0].weight, before)
    model[0].max_norm = None
    assert train(rs.TorchProblem(model, LOSS, (Y[:, None], Y)))[0].status == "completed"


@pytest.mark.filterwarnings("ignore:.*deprecated")
def test_what_cannot_work_is_refused():
    model, shared = network(), nn.Sequential(nn.Linear(5, 5), nn.Linear(5, 5))
    shared[1].weight.data = shared[0].weight.data
    renormalised = nn.Embedding(3, 3, max_norm=0.1)
    binarised, clearing, locked = network(), network(), network()
    binarised[0].register_forward_pre_hook(
        lambda m, _: setattr(m.bias, "data", m.bias.sign())
    )
    clearing.register_forward_pre_hook(lambda m, _: m.zero_grad(set_to_none=True))
    locked.lock = threading.Lock()
    for message, changes in [
        ("^model: it changes 0.bias", {"model": binarised}),
        ("^model: .*replaces its gradient", {"model": clearing}),
        ("^model: .*cannot copy", {"model": locked}),
        ("^model: found TorchScript", {"model": torch.jit.script(network())}),
        ("^model: .*torch.float64", {"model": network().double()}),
        ("^model: .*on meta", {"model": network().to("meta")}),
        ("^model: .*no parameter", {"model": network().requires_grad_(False)}),
        ("^model: .*share memory", {"model": shared}),
        ("^model: .*changes weight", {"model": renormalised, "train": (Y, Y)}),
        ("^model: found function", {"model": network}),
        ("^loss: .*outside", {"loss": lambda o, t: LOSS(o, t) + model[0].bias.sum()}),
        ("^loss: .*sum", {"loss": nn.CrossEntropyLoss(reduction="sum")}),
        ("^loss: found <class", {"loss": nn.CrossEntropyLoss}),
        ("^loss: found float", {"loss": lambda o, t: LOSS(o, t).item()}),
        ("^train: found DataLoader", {"train": data.DataLoader(Noisy())}),
        ("^train: found generator", {"train": (row for row in X)}),
        ("^train: .*64 and 5 rows", {"train": (X, Y[:5])}),
        ("^train: .*without a target", {"train": X}),
        ("^test: found no rows", {"test": []}),
    ]:
        with pytest.raises(ValueError, match=message):
            rs.TorchProblem(
                **{"model": model, "loss": LOSS, "train": (X, Y), **changes}
            )

// swift-tools-version: 6.3
// Programs that use the library. `Study` measures staleness, and `Race` times a codec. `Own` adds algorithms, an
// optimizer, a codec and a problem. In a copy, point `path` at your checkout.
import PackageDescription

let package = Package(
    name: "Own",
    dependencies: [.package(name: "RelaxedSGD", path: "../../..")],
    targets: ["Own", "Study", "Race"].map {
        .executableTarget(name: $0, dependencies: [.product(name: "RelaxedSGD", package: "RelaxedSGD")])
    })

// swift-tools-version: 6.3
// Tests the Swift example as another package sees it. `Sources` is a link to the example.
import PackageDescription

let strict: [SwiftSetting] = [.treatAllWarnings(as: .error), .enableUpcomingFeature("MemberImportVisibility")]

let package = Package(
    name: "OwnPackage",
    dependencies: [.package(name: "RelaxedSGD", path: "../../..")],
    targets: [
        .executableTarget(
            name: "Own", dependencies: [.product(name: "RelaxedSGD", package: "RelaxedSGD")], swiftSettings: strict),
        .testTarget(name: "OwnTests", dependencies: ["Own"], swiftSettings: strict),
    ])

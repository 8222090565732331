fn main() {
    stormglass::main(&stormglass::Registry::new().with::<relay::Relay>())
}
